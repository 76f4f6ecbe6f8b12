package org.pgregent.launcher.rest;

import java.io.IOException;
import java.net.InetAddress;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.cluster.Json;
import org.pgregent.launcher.rest.RestApi.Reply;

/** Requests that change something: who may make them, and what they must look like. */
final class ChangeApi {

    /** What comes with a request. */
    interface Body {
        /** Empty if none was announced. */
        Optional<String> read() throws IOException;
    }

    /** Does what a request asks for, once it is clear that it may. */
    private interface Deed {
        Reply run(Map<String, Object> fields) throws InterruptedException;
    }

    private static final Set<String> WITHOUT_BODY =
            Set.of("DELETE switchover", "DELETE restart", "POST reload", "POST sigterm");

    /** All others must have one, and it must be an object with something in it. */
    private static final Set<String> BODY_OPTIONAL = Set.of("POST restart", "POST reinitialize");

    private final Access access;
    private final HandoverApi handovers;
    private final ConfigApi configuration;
    private final OperationsApi operations;

    ChangeApi(Access access, HandoverApi handovers, ConfigApi configuration, OperationsApi operations) {
        this.operations = operations;
        this.access = access;
        this.handovers = handovers;
        this.configuration = configuration;
    }

    /** For a caller without a certificate. */
    Reply change(String method, String path, InetAddress from, Optional<String> authorization, Body body)
            throws IOException, InterruptedException {
        return change(method, path, new Caller(from, authorization, false), body);
    }

    /**
     * May take as long as what it asks for.
     *
     * @param body read only once it is clear that this caller may ask
     */
    Reply change(String method, String path, Caller caller, Body body) throws IOException, InterruptedException {
        String what = method + " " + RestApi.firstOf(path);
        Optional<Deed> deed = deed(what);
        if (deed.isEmpty()) {
            return Reply.unsupported(method);
        }
        Optional<Reply> refusal =
                what.equals("POST failsafe") ? access.refusalOfFailsafe(caller) : access.refusal(caller);
        if (refusal.isPresent()) {
            return refusal.get();
        }
        if (WITHOUT_BODY.contains(what)) {
            return deed.get().run(Map.of());
        }
        boolean optional = BODY_OPTIONAL.contains(what);
        Optional<String> text = body.read().or(() -> optional ? Optional.of("{}") : Optional.empty());
        if (text.isEmpty()) {
            return Reply.page(411, "Length Required");
        }
        Optional<Map<String, Object>> fields = Json.object(text.get().isBlank() && optional ? "{}" : text.get())
                .filter(object -> optional || !object.isEmpty());
        return fields.isEmpty() ? Reply.page(400, "Bad Request") : deed.get().run(fields.get());
    }

    private Optional<Deed> deed(String what) {
        return switch (what) {
            case "POST switchover" -> Optional.of(fields -> handovers.order("switchover", fields));
            case "POST failover" -> Optional.of(fields -> handovers.order("failover", fields));
            case "DELETE switchover" -> Optional.of(fields -> handovers.cancel());
            case "POST restart" -> Optional.of(operations::restart);
            case "DELETE restart" -> Optional.of(fields -> operations.cancelRestart());
            case "POST reinitialize" -> Optional.of(operations::reinitialize);
            case "POST reload" -> Optional.of(fields -> operations.reload());
            case "PATCH config" -> Optional.of(fields -> configuration.patch(fields, access.wantsLogin()));
            case "PUT config" -> Optional.of(fields -> configuration.put(fields, access.wantsLogin()));
            case "POST failsafe" -> Optional.of(operations::failsafe);
            // Of a mode for tests on Windows; elsewhere it does nothing but answer.
            case "POST sigterm" -> Optional.of(fields -> Reply.text(202, "shutdown scheduled"));
            // Events between the parts of a Citus cluster; without one there is nothing to do about them.
            case "POST citus", "POST mpp" -> Optional.of(fields -> Reply.text(200, "OK"));
            default -> Optional.empty();
        };
    }
}
