package org.pgregent.rest;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The addresses and networks of {@code restapi.allowlist}. Host names are resolved once, in the constructor. */
final class AllowList {

    private static final Logger LOG = LoggerFactory.getLogger(AllowList.class);

    private record Network(byte[] address, int bits) {
        boolean contains(byte[] other) {
            if (other.length != address.length) {
                return false;
            }
            for (int bit = 0; bit < bits; bit++) {
                int mask = 0x80 >> (bit % 8);
                if ((other[bit / 8] & mask) != (address[bit / 8] & mask)) {
                    return false;
                }
            }
            return true;
        }
    }

    private final List<Network> networks = new ArrayList<>();

    AllowList(List<String> entries) {
        for (String entry : entries) {
            int slash = entry.indexOf('/');
            String host = (slash < 0 ? entry : entry.substring(0, slash)).strip();
            try {
                // Skip an empty host name, which InetAddress would resolve to the loopback address.
                InetAddress[] addresses = host.isEmpty() ? new InetAddress[0] : InetAddress.getAllByName(host);
                boolean added = false;
                for (InetAddress address : addresses) {
                    int all = address.getAddress().length * 8;
                    OptionalInt bits = slash < 0
                            ? OptionalInt.of(all)
                            : bits(entry.substring(slash + 1).strip(), all);
                    if (bits.isPresent()) {
                        networks.add(new Network(address.getAddress(), bits.getAsInt()));
                        added = true;
                    }
                }
                if (!added) {
                    LOG.warn(
                            "restapi.allowlist: '{}' is not a valid host name, address or network and is ignored",
                            entry);
                }
            } catch (UnknownHostException e) {
                LOG.warn(
                        "restapi.allowlist: '{}' cannot be resolved and is ignored until the configuration is reloaded",
                        entry);
            }
        }
    }

    private static OptionalInt bits(String text, int all) {
        try {
            int bits = Integer.parseInt(text);
            return bits < 0 || bits > all ? OptionalInt.empty() : OptionalInt.of(bits);
        } catch (NumberFormatException notANumber) {
            return OptionalInt.empty();
        }
    }

    boolean contains(InetAddress address) {
        return networks.stream().anyMatch(network -> network.contains(address.getAddress()));
    }
}
