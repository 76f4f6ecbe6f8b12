package org.pgregent.ctl.client;

import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.host.ProcessorLoad;
import org.pgregent.host.StateEntry;
import org.pgregent.host.net.OwnThreads;

/**
 * A cluster whose members are read from the agent on this machine. That is much cheaper than a session with its
 * embedded DCS server, which an overloaded machine may be unable to open. Everything else uses the DCS.
 */
record LocalAgentCluster(String scope, Path stateDir, Opener dcs) implements Cluster {
    private static final Duration TIMEOUT = Duration.ofSeconds(3);
    private static final int ANSWER_MAX = 4 << 20;

    /** The agent adds this field, in seconds, if it could not read the DCS. */
    private static final String AGE = "age";

    interface Opener {
        Cluster open() throws CtlException;
    }

    @Override
    public ClusterState state() throws CtlException {
        Optional<Map<String, Object>> current = askAgent().filter(document -> !document.containsKey(AGE));
        return current.isPresent() ? stateIn(current.get()) : dcs.open().state();
    }

    @Override
    public ClusterState lastKnownState(Consumer<String> warnings) throws CtlException {
        Optional<Map<String, Object>> known = askAgent();
        if (known.isEmpty()) {
            return dcs.open().state();
        }
        if (known.get().containsKey(AGE)) {
            warnings.accept(
                    "Warning: the DCS has not answered for " + known.get().get(AGE)
                            + " s, so these are the last known members. 'regentctl health' shows what is true now.");
        }
        return stateIn(known.get());
    }

    private ClusterState stateIn(Map<String, Object> document) {
        return ClusterState.of(
                scope,
                Optional.empty(),
                Optional.ofNullable(document.get("initialize")).map(Object::toString),
                document);
    }

    private Optional<Map<String, Object>> askAgent() {
        FutureTask<byte[]> answer = new FutureTask<>(() -> {
            try (SocketChannel agent =
                    SocketChannel.open(UnixDomainSocketAddress.of(StateEntry.MEMBERS_SOCKET.in(stateDir)))) {
                return Channels.newInputStream(agent).readNBytes(ANSWER_MAX);
            }
        });
        OwnThreads.start("request", answer);
        try {
            byte[] json = answer.get(ProcessorLoad.stretch(TIMEOUT).toMillis(), TimeUnit.MILLISECONDS);
            return Json.object(new String(json, StandardCharsets.UTF_8))
                    .filter(document -> scope.equals(document.get("scope")));
        } catch (ExecutionException | TimeoutException | InterruptedException agentIsDown) {
            answer.cancel(true);
            return Optional.empty();
        }
    }

    @Override
    public Optional<SharedConfig> config() throws CtlException {
        return dcs.open().config();
    }

    @Override
    public List<List<Object>> history() throws CtlException {
        return dcs.open().history();
    }

    @Override
    public List<String> membersUnawareOfPause(boolean paused) throws CtlException {
        return dcs.open().membersUnawareOfPause(paused);
    }

    @Override
    public boolean updateConfig(SharedConfig seen, Map<String, Object> next) throws CtlException {
        return dcs.open().updateConfig(seen, next);
    }

    @Override
    public void writeFailoverKey(FailoverRequest request) throws CtlException {
        dcs.open().writeFailoverKey(request);
    }

    @Override
    public void remove() throws CtlException {
        dcs.open().remove();
    }
}
