package org.pgregent.spring;

import java.lang.reflect.Modifier;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.jspecify.annotations.Nullable;
import org.pgregent.jdbc.RegentDataSource;
import org.pgregent.jdbc.SwitchoverGate;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.BeanWrapper;
import org.springframework.beans.PropertyAccessorFactory;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.Ordered;

/** Puts a {@link SwitchoverGate} around each pool that gets its connections from pgregent's driver or data source. */
final class PoolGates implements BeanPostProcessor, Ordered {

    static boolean isOurs(@Nullable Object setting) {
        if (setting instanceof String url) {
            return url.startsWith("jdbc:pgregent:");
        }
        return setting instanceof RegentDataSource;
    }

    /** Runs this post-processor first, so that it sees the pool before a tracing library wraps it. */
    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (!(bean instanceof DataSource pool)) {
            return bean;
        }
        BeanWrapper properties = PropertyAccessorFactory.forBeanPropertyAccess(pool);
        boolean ours = Stream.of("jdbcUrl", "url", "dataSource")
                .filter(properties::isWritableProperty)
                .filter(properties::isReadableProperty)
                .anyMatch(property -> isOurs(properties.getPropertyValue(property)));
        // Without autocommit, HikariCP's own queries would leave idle sessions in a transaction, which prevents a
        // drain.
        if (ours
                && properties.isWritableProperty("isolateInternalQueries")
                && Boolean.FALSE.equals(properties.getPropertyValue("running"))) {
            properties.setPropertyValue("isolateInternalQueries", true);
        }
        return ours ? gated(pool) : bean;
    }

    /**
     * Routes the pool's getConnection calls through a gate. Unless the pool's class is final, the result is a proxy of
     * that class, because applications and metrics look the bean up by a type such as HikariDataSource.
     */
    private static Object gated(DataSource pool) {
        SwitchoverGate gate = new SwitchoverGate(pool);
        if (Modifier.isFinal(pool.getClass().getModifiers())) {
            return gate;
        }
        ProxyFactory factory = new ProxyFactory(pool);
        factory.setProxyTargetClass(true);
        factory.addAdvice((MethodInterceptor) call -> {
            Object[] credentials = call.getArguments();
            if (!call.getMethod().getName().equals("getConnection")) {
                return call.proceed();
            }
            return credentials.length == 0
                    ? gate.getConnection()
                    : gate.getConnection((String) credentials[0], (String) credentials[1]);
        });
        return factory.getProxy(pool.getClass().getClassLoader());
    }
}
