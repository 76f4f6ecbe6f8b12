package org.pgregent.admin.protocol;

import java.util.Optional;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Result;

/**
 * One action of the administration API.
 *
 * @param path it may contain {@link #ID}, which stands for the request's field "id"
 * @param result what the operation produces, if the action starts one
 */
public record Endpoint<Q extends Record, R extends Record>(
        Method method,
        String path,
        Access access,
        Class<Q> request,
        Class<R> response,
        Optional<Class<? extends Result>> result) {
    public static final String PREFIX = "/regent/v1/";
    public static final String ID = "{id}";

    public enum Method {
        GET,
        POST
    }

    public enum Access {
        /** The local host, a member, an administrator, or a caller with a token for the status page. */
        VIEWER,
        /** A caller that passes all access checks that are configured for the REST API. */
        ADMINISTRATOR,
        /** Like {@link #ADMINISTRATOR}, but the access checks must include a password or a client certificate. */
        AUTHENTICATED
    }

    /** A request or a response without fields. */
    public record Empty() {}

    static <Q extends Record, R extends Record> Endpoint<Q, R> get(
            String path, Access access, Class<Q> request, Class<R> response) {
        return new Endpoint<>(Method.GET, PREFIX + path, access, request, response, Optional.empty());
    }

    static <Q extends Record, R extends Record> Endpoint<Q, R> post(
            String path, Access access, Class<Q> request, Class<R> response) {
        return new Endpoint<>(Method.POST, PREFIX + path, access, request, response, Optional.empty());
    }

    static <Q extends Record> Endpoint<Q, OperationStatus> start(
            String path, Access access, Class<Q> request, Class<? extends Result> result) {
        return new Endpoint<>(Method.POST, PREFIX + path, access, request, OperationStatus.class, Optional.of(result));
    }

    /** Whether the fields of the request are in the body. Otherwise they are in the URL. */
    public boolean hasBody() {
        return method == Method.POST && !path.contains(ID);
    }

    public boolean startsOperation() {
        return result.isPresent();
    }

    public int successStatus() {
        return startsOperation() ? 202 : 200;
    }
}
