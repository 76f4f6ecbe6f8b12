/** The DCS plug-in for Consul; see {@code docs/adr/0008-consul-lease.md}. Internal API. */
@NullMarked
package org.pgregent.dcs.consul;

import org.jspecify.annotations.NullMarked;
