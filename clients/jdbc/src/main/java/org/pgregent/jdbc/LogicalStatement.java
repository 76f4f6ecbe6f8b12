package org.pgregent.jdbc;

import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.Calendar;
import java.util.Date;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.pgregent.jdbc.LogicalConnection.Effect;
import org.postgresql.jdbc.PgArray;
import org.postgresql.util.PGobject;

/**
 * The statement that the application holds. It records its options, parameters and batch, and creates the driver's
 * statement again when the session has been replaced. Only {@code cancel} and {@code close} are thread-safe.
 */
final class LogicalStatement {

    /** Replaces a recorded argument that cannot be used again, such as a stream. */
    private static final Object CONSUMED = new Object();

    private static final Set<Class<?>> IMMUTABLE =
            Set.of(String.class, Boolean.class, Character.class, UUID.class, PgArray.class);
    private static final Set<String> NUMBER_PACKAGES = Set.of("java.lang", "java.math");

    private final LogicalConnection connection;
    private final Call creation;
    private final Statement proxy;
    private final Map<Object, Call> options = new HashMap<>();
    private final Map<Object, Call> parameters = new HashMap<>();
    private final List<Call> batch = new ArrayList<>();
    private final Sql prepared;
    private Sql batched = Sql.NONE;
    private Session session;
    private volatile Statement statement;

    private LogicalStatement(LogicalConnection connection, Call creation, Session session) throws SQLException {
        this.connection = connection;
        this.creation = creation;
        this.session = session;
        statement = (Statement) Objects.requireNonNull(creation.on(session.connection));
        prepared = text(creation, Sql.NONE);
        proxy = Call.proxy(creation.method().getReturnType().asSubclass(Statement.class), this::handle);
    }

    static @Nullable Object create(LogicalConnection connection, Call creation) throws SQLException {
        return connection.run(
                Effect.PREPARATION, Sql.NONE, session -> new LogicalStatement(connection, creation, session).proxy);
    }

    private static Sql text(Call call, Sql fallback) {
        return call.arguments().length > 0 && call.first() instanceof String sql ? Sql.of(sql) : fallback;
    }

    private @Nullable Object handle(Call call) throws SQLException {
        try {
            return dispatch(call);
        } catch (SQLException e) {
            // The application adds the rows again when it repeats the transaction.
            if ("40001".equals(e.getSQLState()) || "08007".equals(e.getSQLState())) {
                clearBatch();
            }
            throw e;
        }
    }

    private @Nullable Object dispatch(Call call) throws SQLException {
        String name = call.name();
        if (name.startsWith("execute")) {
            return execute(call);
        } else if (name.startsWith("set") || name.equals("registerOutParameter") || name.equals("closeOnCompletion")) {
            return set(call);
        }
        return switch (name) {
            case "getConnection" -> connection.proxy;
            case "isClosed" -> connection.isClosed() || statement.isClosed();
            case "getMetaData", "getParameterMetaData" -> bound(call);
            case "addBatch" -> addBatch(call);
            case "clearBatch" -> {
                clearBatch();
                yield call.on(statement);
            }
            case "clearParameters" -> {
                parameters.clear();
                yield call.on(statement);
            }
            case "close" -> {
                connection.busyStatements.remove(this);
                yield call.on(statement);
            }
            // Results stay with the driver's statement that produced them, even if its session has been closed.
            default -> wrap(call.on(statement));
        };
    }

    private @Nullable Object bound(Call call) throws SQLException {
        return connection.run(Effect.NONE, Sql.NONE, current -> call.on(bind(current)));
    }

    private @Nullable Object set(Call call) throws SQLException {
        boolean option = call.method().getDeclaringClass() == Statement.class;
        if (option) {
            call.on(statement);
            options.put(call.name(), call);
        } else if (call.name().equals("registerOutParameter")) {
            bound(call);
            options.put(call.first(), call);
        } else {
            Object[] copies = call.arguments().clone();
            for (int i = 0; i < copies.length; i++) {
                copies[i] = copies[i] == null ? null : copy(copies[i]);
            }
            Call recorded = new Call(call.method(), copies);
            connection.run(Effect.NONE, Sql.NONE, current -> {
                call.on(bind(current));
                if (isConsumed(recorded)) {
                    connection.busyStatements.add(this);
                }
                return parameters.put(call.first(), recorded);
            });
        }
        return null;
    }

    /** Copies an argument, because the application may modify and reuse it for the next row of a batch. */
    @SuppressWarnings("JavaUtilDate")
    private static Object copy(Object value) {
        String from = value.getClass().getPackageName();
        if (IMMUTABLE.contains(value.getClass())
                || value instanceof Enum<?>
                || value instanceof Number && NUMBER_PACKAGES.contains(from)
                || from.equals("java.time") && !value.getClass().isArray()) {
            return value;
        } else if (value instanceof byte[] bytes) {
            return bytes.clone();
        } else if (value instanceof Date date) {
            return date.clone();
        } else if (value instanceof Calendar calendar) {
            return calendar.clone();
        } else if (value instanceof PGobject object && from.startsWith("org.postgresql.")) {
            // The copy is shallow, so it could share an array with an instance of another subclass.
            try {
                return object.clone();
            } catch (CloneNotSupportedException notCopyable) {
                return CONSUMED;
            }
        }
        return CONSUMED;
    }

    private static boolean isConsumed(Call call) {
        for (Object argument : call.arguments()) {
            if (CONSUMED.equals(argument)) {
                return true;
            }
        }
        return false;
    }

    private @Nullable Object addBatch(Call call) throws SQLException {
        bound(call);
        batch.addAll(parameters.values());
        batch.add(call);
        batched = batched.and(text(call, prepared));
        return null;
    }

    private void clearBatch() throws SQLException {
        batch.clear();
        batched = Sql.NONE;
        if (!statement.isClosed()) {
            statement.clearBatch();
        }
    }

    private @Nullable Object execute(Call call) throws SQLException {
        boolean isBatch = call.name().endsWith("Batch");
        try {
            return connection.run(Effect.STATEMENT, isBatch ? batched : text(call, prepared), current -> {
                Statement target = bind(current);
                connection.busyStatements.remove(this);
                Object result = call.on(target);
                // A second argument requests generated keys, and reading those may need the session.
                if (Boolean.TRUE.equals(result) || call.arguments().length == 2 || creation.arguments().length == 2) {
                    connection.busyStatements.add(this);
                }
                return wrap(result);
            });
        } finally {
            if (isBatch) {
                clearBatch();
            }
        }
    }

    /** Returns the driver's statement for the given session. A closed statement is returned as it is, and throws. */
    private Statement bind(Session current) throws SQLException {
        if (current.equals(session) || statement.isClosed()) {
            return statement;
        }
        if (batch.stream().anyMatch(LogicalStatement::isConsumed)) {
            // SQLSTATE 40001 promises that the statements before the batch are rolled back too.
            if (current.inTransaction()) {
                current.abort();
            }
            throw new SQLException(
                    "the connection has moved to another server, and the batch has a parameter that cannot be set again,"
                            + " such as a stream; roll back and repeat the transaction",
                    "40001");
        }
        Statement next = (Statement) Objects.requireNonNull(creation.on(current.connection));
        for (Call call : options.values()) {
            call.on(next);
        }
        for (Call call : batch) {
            call.on(next);
        }
        if (next instanceof PreparedStatement withParameters) {
            withParameters.clearParameters();
        }
        // A consumed parameter stays unset. The driver reports that, unless the application sets it again.
        parameters.values().removeIf(LogicalStatement::isConsumed);
        for (Call call : parameters.values()) {
            call.on(next);
        }
        session = current;
        statement = next;
        return next;
    }

    private @Nullable Object wrap(@Nullable Object result) {
        if (!(result instanceof ResultSet rows)) {
            return result;
        }
        Session source = session;
        connection.busyStatements.add(this);
        return Call.proxy(ResultSet.class, call -> switch (call.name()) {
            case "getStatement" -> proxy;
            case "insertRow", "updateRow", "deleteRow" ->
                connection.runOn(source, Effect.STATEMENT, Sql.NONE, same -> call.on(rows));
            case "next", "close", "isLast", "refreshRow" -> {
                Object answer = connection.runOn(source, Effect.NONE, Sql.NONE, same -> call.on(rows));
                if (call.name().equals("close") || call.name().equals("next") && Boolean.FALSE.equals(answer)) {
                    connection.busyStatements.remove(this);
                }
                yield answer;
            }
            default -> call.on(rows);
        });
    }
}
