/** The checks behind {@code regentctl health}, which find what an operator must repair. */
package org.pgregent.operations.health;
