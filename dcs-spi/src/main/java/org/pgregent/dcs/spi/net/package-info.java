/**
 * Limits for listening sockets, which keep one source from using up a port for all others. The REST API and the
 * embedded DCS servers use them.
 */
@NullMarked
package org.pgregent.dcs.spi.net;

import org.jspecify.annotations.NullMarked;
