package org.pgregent.dcs.consul;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import java.util.Base64;
import java.util.Optional;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.WriteResult;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes a key conditionally, in one Consul transaction: check the precondition, delete the key, write it. Without the
 * delete, rewriting an unchanged value would neither advance the index nor trigger watches, and a key locked by one
 * session could not move to another. The transaction is atomic, so no reader sees the key missing.
 */
final class KeyWriter {

    private static final Logger LOG = LoggerFactory.getLogger(KeyWriter.class);

    /** The largest value that, in Base64 and with its key, fits Consul's {@code txn_max_req_len} of 512 KiB. */
    static final int VALUE_BYTES_MAX = 380 * 1024;

    private final ConsulHttp http;
    private final Keys keys;

    KeyWriter(ConsulHttp http, Keys keys) {
        this.http = http;
        this.keys = keys;
    }

    WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, DcsDeadline deadline)
            throws DcsException {
        if (value.length > VALUE_BYTES_MAX) {
            throw new DcsRefusedException("the value of " + key + " has " + value.length
                    + " bytes, but Consul accepts at most " + VALUE_BYTES_MAX + " in a transaction");
        }
        JsonArray operations = preconditionOperations(key, expect);
        operations.add(operation("delete", key));
        JsonObject write = operation(lease.isPresent() ? "lock" : "set", key);
        write.getAsJsonObject("KV").addProperty("Value", Base64.getEncoder().encodeToString(value));
        lease.ifPresent(on -> write.getAsJsonObject("KV").addProperty("Session", on.id()));
        operations.add(write);
        return run(key, expect, operations, deadline);
    }

    WriteResult delete(String key, Expect expect, DcsDeadline deadline) throws DcsException {
        JsonArray operations = preconditionOperations(key, expect);
        operations.add(operation("delete", key));
        return run(key, expect, operations, deadline);
    }

    private static JsonArray preconditionOperations(String key, Expect expect) {
        JsonArray operations = new JsonArray();
        if (expect instanceof Expect.Absent) {
            operations.add(operation("check-not-exists", key));
        } else if (expect instanceof Expect.At at) {
            JsonObject check = operation("check-index", key);
            check.getAsJsonObject("KV").addProperty("Index", index(at.version()));
            operations.add(check);
        } else if (expect instanceof Expect.HeldBy by) {
            JsonObject check = operation("check-session", key);
            check.getAsJsonObject("KV").addProperty("Session", by.lease().id());
            operations.add(check);
        }
        return operations;
    }

    private static long index(Version version) {
        try {
            return Long.parseLong(version.token());
        } catch (NumberFormatException e) {
            throw new IllegalArgumentException("the version is not a Consul index: " + version, e);
        }
    }

    private static JsonObject operation(String verb, String key) {
        JsonObject kv = new JsonObject();
        kv.addProperty("Verb", verb);
        kv.addProperty("Key", Keys.toConsulKey(key));
        JsonObject operation = new JsonObject();
        operation.add("KV", kv);
        return operation;
    }

    private WriteResult run(String key, Expect expect, JsonArray operations, DcsDeadline deadline) throws DcsException {
        ConsulHttp.RawResponse answer = http.put("/v1/txn", operations.toString(), deadline);
        if (answer.status() != 200 && answer.status() != 409) {
            throw http.errorClassifier().failure(answer.status(), answer.body(), true);
        }
        JsonObject body = parsed(answer.body());
        if (answer.status() == 200) {
            return new WriteResult.Written(writtenVersion(body, expect));
        }
        return notWritten(key, expect, body.get("Errors"), deadline);
    }

    private static JsonObject parsed(String body) throws DcsException {
        try {
            return JsonParser.parseString(body).getAsJsonObject();
        } catch (JsonParseException | IllegalStateException e) {
            throw new DcsIndeterminateException("Consul's response to a transaction is not valid JSON", e);
        }
    }

    /** Returns the key's new version. If the response has no results, returns the version in {@code expect}. */
    private static Version writtenVersion(JsonObject body, Expect expect) {
        JsonElement results = body.get("Results");
        if (results != null
                && results.isJsonArray()
                && !results.getAsJsonArray().isEmpty()) {
            JsonArray all = results.getAsJsonArray();
            JsonObject last = all.get(all.size() - 1).getAsJsonObject().getAsJsonObject("KV");
            return Keys.version(last.get("ModifyIndex").getAsLong());
        }
        return expect instanceof Expect.At at ? at.version() : new Version("gone");
    }

    /** Interprets the errors of a failed transaction. Consul has rolled back the whole transaction. */
    private WriteResult notWritten(String key, Expect expect, JsonElement errors, DcsDeadline deadline)
            throws DcsException {
        boolean conflict = false;
        boolean leaseGone = false;
        for (JsonElement element : errors.getAsJsonArray()) {
            JsonObject error = element.getAsJsonObject();
            String what = error.get("What").getAsString();
            if (ErrorClassifier.deniesPermission(what)) {
                throw http.errorClassifier().failure(403, what + " (" + key + ")", true);
            }
            // Consul provides no error code, so the error text has to be matched.
            leaseGone |= what.contains("invalid session");
            conflict |=
                    !(expect instanceof Expect.Anything) && error.get("OpIndex").getAsInt() == 0;
        }
        if (leaseGone) {
            return new WriteResult.LeaseGone();
        }
        if (conflict) {
            return new WriteResult.Conflict(current(key, deadline));
        }
        throw new DcsUnavailableException("Consul rolled back the transaction on " + key + ": " + errors);
    }

    private Optional<Version> current(String key, DcsDeadline deadline) throws DcsException {
        try {
            return keys.current(key, deadline);
        } catch (DcsUnavailableException e) {
            LOG.debug("Could not read the current version of {} after a write conflict", key, e);
            return Optional.empty();
        }
    }
}
