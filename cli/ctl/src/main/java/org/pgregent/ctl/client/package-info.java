/** Reads and changes a cluster through the DCS or the REST API. Internal API. */
package org.pgregent.ctl.client;
