package org.pgregent.dcs.kubernetes;

import java.util.Map;
import java.util.Optional;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;

/** A stored DCS key, even if its lease has expired; {@code stamped} is false if another program wrote it last. */
record StoredKey(KeyMapping mapping, byte[] value, Version version, Optional<Stamp.Term> term, boolean stamped) {

    static Optional<StoredKey> in(ApiObject object, KeyMapping mapping) {
        Map<String, String> annotations = object.annotations();
        return mapping.read(annotations).map(value -> {
            Optional<Stamp> own = Stamp.read(mapping, annotations);
            Stamp stamp = own.orElseGet(() -> {
                // Another program, such as Patroni, wrote the key: use its annotations' checksum as the version.
                String sum = Stamp.checksum(mapping, annotations);
                return new Stamp(
                        sum,
                        mapping.foreignTtl(annotations).map(ttl -> new Stamp.Term(sum, ttl, 0, Stamp.Origin.UNKNOWN)));
            });
            return new StoredKey(
                    mapping,
                    value,
                    new Version(mapping.fillsObject() ? object.resourceVersion() : stamp.version()),
                    stamp.term(),
                    own.isPresent());
        });
    }

    boolean isOn(Lease lease) {
        return term.filter(t -> t.lease().equals(lease.id())).isPresent();
    }

    DcsSnapshot.Entry on(Optional<String> leaseId) {
        return new DcsSnapshot.Entry(value, version, leaseId);
    }
}
