/** The DCS plug-in for Kubernetes; see {@code docs/adr/0017-kubernetes.md}. Internal API. */
@NullMarked
package org.pgregent.dcs.kubernetes;

import org.jspecify.annotations.NullMarked;
