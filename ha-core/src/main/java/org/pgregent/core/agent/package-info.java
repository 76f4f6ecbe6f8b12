/** The HA loop (internal API). It runs on one thread; background threads only deliver results and wake it. */
package org.pgregent.core.agent;
