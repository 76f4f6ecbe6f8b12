/** Logging with Patroni's formats, levels and files. Internal API. */
@org.jspecify.annotations.NullMarked
package org.pgregent.launcher.log;
