package org.pgregent.dcs.kubernetes;

import java.util.Map;
import java.util.Optional;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;

/**
 * A key as it stands in an object, whether its lease lives or not.
 *
 * @param stamped false if another program wrote it last
 */
record StoredKey(Place place, byte[] value, Version version, Optional<Stamp.Term> term, boolean stamped) {

    static Optional<StoredKey> in(ApiObject object, Place place) {
        Map<String, String> annotations = object.annotations();
        return place.read(annotations).map(value -> {
            Optional<Stamp> own = Stamp.read(place, annotations);
            Stamp stamp = own.orElseGet(() -> {
                // Patroni's renewal changes the checksum, so each one is a term of its own.
                String sum = Stamp.checksum(place, annotations);
                return new Stamp(
                        sum,
                        place.foreignTtl(annotations).map(ttl -> new Stamp.Term(sum, ttl, 0, Stamp.Origin.UNKNOWN)));
            });
            return new StoredKey(
                    place,
                    value,
                    new Version(place.fillsObject() ? object.resourceVersion() : stamp.version()),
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
