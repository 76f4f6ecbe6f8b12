/**
 * The public API for embedding an agent in an application. This package and {@code org.pgregent.dcs.spi} stay
 * compatible between versions; all other packages of this module are internal.
 *
 * <pre>{@code
 * try (PgRegent agent = PgRegent.from(Path.of("node1.yml")).onRole(role -> ...).start()) {
 *     ...
 * }
 * }</pre>
 */
@org.jspecify.annotations.NullMarked
package org.pgregent;
