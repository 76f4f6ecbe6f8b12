/** The program's own log: Patroni's formats, levels and files. An embedded agent uses none of it. */
@org.jspecify.annotations.NullMarked
package org.pgregent.launcher.log;
