/** The node state that the REST API and the metrics report. Internal API. */
package org.pgregent.rest.status;
