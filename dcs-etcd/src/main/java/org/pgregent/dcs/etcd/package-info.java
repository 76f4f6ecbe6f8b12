/** The DCS plug-in for etcd's v3 API; see {@code docs/adr/0007-etcd.md}. Internal API. */
@NullMarked
package org.pgregent.dcs.etcd;

import org.jspecify.annotations.NullMarked;
