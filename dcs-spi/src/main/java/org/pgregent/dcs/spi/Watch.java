package org.pgregent.dcs.spi;

/**
 * The handle of a {@link Dcs#watch}. After {@code close}, which is idempotent, no new callback starts; a running one
 * may finish.
 */
public interface Watch extends AutoCloseable {

    @Override
    void close();
}
