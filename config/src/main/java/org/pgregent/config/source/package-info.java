/** Reads and prints the configuration files and variables. Internal API. */
@NullMarked
package org.pgregent.config.source;

import org.jspecify.annotations.NullMarked;
