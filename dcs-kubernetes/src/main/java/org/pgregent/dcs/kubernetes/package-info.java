/**
 * Kubernetes as a consensus store.
 *
 * <p>{@code KubernetesDcs} keeps keys in annotations. A {@code Stamp} beside each gives it a version and a lease; {@code Leases} renews
 * this process's leases, and {@code Expiry} judges those of others. Only {@code PatroniLayout} and its {@code Place}s know what the keys
 * are called. The reasons are in {@code docs/adr/0017-kubernetes.md}.
 */
@NullMarked
package org.pgregent.dcs.kubernetes;

import org.jspecify.annotations.NullMarked;
