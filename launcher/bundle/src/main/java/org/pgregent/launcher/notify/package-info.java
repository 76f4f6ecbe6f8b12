/** Reports the process state to systemd with sd_notify. Internal API. */
@org.jspecify.annotations.NullMarked
package org.pgregent.launcher.notify;
