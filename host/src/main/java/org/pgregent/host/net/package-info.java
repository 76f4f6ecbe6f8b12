/**
 * Limits for listening sockets, which keep one source from using up a port for all others. The REST API and the
 * embedded DCS servers use them. Also the HTTP clients and threads that are independent of an application in this JVM.
 */
@NullMarked
package org.pgregent.host.net;

import org.jspecify.annotations.NullMarked;
