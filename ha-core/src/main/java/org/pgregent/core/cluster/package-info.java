/** Patroni's DCS key layout and JSON formats, which no other package knows. Internal API. */
package org.pgregent.core.cluster;
