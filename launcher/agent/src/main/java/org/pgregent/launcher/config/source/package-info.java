/** Reads and prints the configuration files and variables. Internal API. */
@NullMarked
package org.pgregent.launcher.config.source;

import org.jspecify.annotations.NullMarked;
