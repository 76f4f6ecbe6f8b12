package org.pgregent.jdbc;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.SQLException;
import org.jspecify.annotations.Nullable;

/** A call of a JDBC method, which can be applied to the driver's object now and to its replacement later. */
record Call(Method method, Object[] arguments) {

    private static final Object[] NO_ARGUMENTS = {};

    /** The implementation of a JDBC interface. */
    interface Handler {
        @Nullable
        Object handle(Call call) throws SQLException;
    }

    /** Creates a proxy that answers the methods of {@link Object}, and unwraps to itself where it can. */
    static <T> T proxy(Class<T> type, Handler handler) {
        InvocationHandler dispatch = (proxy, method, arguments) -> {
            Call call = new Call(method, arguments == null ? NO_ARGUMENTS : arguments);
            return switch (call.name()) {
                case "equals" -> proxy == call.first();
                case "hashCode" -> System.identityHashCode(proxy);
                case "toString" -> "pgregent " + type.getSimpleName() + "@" + System.identityHashCode(proxy);
                case "unwrap" -> ((Class<?>) call.first()).isInstance(proxy) ? proxy : handler.handle(call);
                default -> handler.handle(call);
            };
        };
        return type.cast(Proxy.newProxyInstance(Call.class.getClassLoader(), new Class<?>[] {type}, dispatch));
    }

    String name() {
        return method.getName();
    }

    Object first() {
        return arguments[0];
    }

    @Nullable
    Object on(Object target) throws SQLException {
        try {
            return method.invoke(target, arguments);
        } catch (InvocationTargetException e) {
            if (e.getCause() instanceof SQLException failure) {
                throw failure;
            } else if (e.getCause() instanceof Error error) {
                throw error;
            }
            throw e.getCause() instanceof RuntimeException unchecked ? unchecked : new IllegalStateException(e);
        } catch (IllegalAccessException e) {
            throw new IllegalStateException(e);
        }
    }
}
