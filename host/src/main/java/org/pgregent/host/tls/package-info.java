/**
 * TLS configuration from standard PEM files, using only the JDK.
 *
 * <p>{@link org.pgregent.host.tls.TlsFiles} names the files. {@link org.pgregent.host.tls.ReloadingTls} builds an
 * {@code SSLContext} from them and reloads them when they change, so that certificates can be rotated without a
 * restart.
 */
@NullMarked
package org.pgregent.host.tls;

import org.jspecify.annotations.NullMarked;
