/** Loads each DCS plug-in in its own class loader. Internal API. */
@org.jspecify.annotations.NullMarked
package org.pgregent.config.plugin;
