/**
 * A JUnit 5 extension that gives a test a cluster of real PostgreSQL servers; see {@link
 * org.pgregent.junit.RegentCluster}.
 */
@NullMarked
package org.pgregent.junit;

import org.jspecify.annotations.NullMarked;
