/** The command line client {@code regentctl}. Internal API. */
package org.pgregent.ctl;
