/**
 * The agent's adapter to PostgreSQL and the guard. Each subpackage depends only on those listed before it:
 * {@code process}, {@code config}, {@code observe}, {@code copy}. Internal API.
 */
package org.pgregent.pg;
