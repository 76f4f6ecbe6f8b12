package org.pgregent.dcs.kubernetes;

import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.dcs.spi.DcsException;

/**
 * Maps the keys of the DCS contract tests to Kubernetes objects. Those tests use arbitrary key names and binary values,
 * which Patroni's mapping cannot store. The key named {@code a}, which most tests use, is stored like the leader key.
 * All other keys are annotations of a second object, like Patroni's {@code config} and {@code history}.
 */
record AnyKeyLayout(KubernetesSettings settings, OwnPod pod) implements Layout {

    @Override
    public ObjectName.Resource resource() {
        return settings.useEndpoints() ? ObjectName.Resource.ENDPOINTS : ObjectName.Resource.CONFIGMAPS;
    }

    @Override
    public String prefixOf(String key) {
        return "/contract/" + id(key);
    }

    @Override
    public Map<String, String> labels(String directory) {
        return Map.of("test", id(directory));
    }

    @Override
    public KeyMapping mapping(String key) {
        String name = key.substring(prefixOf(key).length() + 1);
        if (name.equals("a")) {
            return new LeaderKeyMapping(
                    key, new ObjectName(resource(), id(key)), settings, pod, Duration.ofSeconds(30)) {
                @Override
                Optional<byte[]> read(Map<String, String> annotations) {
                    return super.read(annotations).map(Base64.getDecoder()::decode);
                }

                @Override
                void write(Edit edit, byte[] value, Optional<Duration> ttl) throws DcsException {
                    super.write(edit, Base64.getEncoder().encode(value), ttl);
                }
            };
        }
        return new KeyMapping(
                key, new ObjectName(resource(), id(key) + "-config"), "k" + name.replace('/', '_') + "k") {
            @Override
            Optional<byte[]> read(Map<String, String> annotations) {
                return super.read(annotations).map(Base64.getDecoder()::decode);
            }

            @Override
            void write(Edit edit, byte[] value, Optional<Duration> ttl) throws DcsException {
                super.write(edit, Base64.getEncoder().encode(value), ttl);
            }
        };
    }

    @Override
    public List<KeyMapping> mappings(String directory, ApiObject object) {
        Stream<String> stored = object.annotations().keySet().stream()
                .filter(name -> name.startsWith("k"))
                .map(name -> name.substring(1, name.length() - 1).replace('_', '/'));
        return Stream.concat(Stream.of("a"), stored)
                .map(name -> mapping(prefixOf(directory) + "/" + name))
                .filter(mapping ->
                        mapping.object().equals(object.name()) && mapping.key().startsWith(directory + "/"))
                .toList();
    }

    private static String id(String path) {
        return path.split("/")[2];
    }
}
