/** The Prometheus metrics of {@code GET /metrics}. Internal API. */
package org.pgregent.rest.metrics;
