/** The HTTP client with which an agent queries the other members. Internal API. */
package org.pgregent.rest.client;
