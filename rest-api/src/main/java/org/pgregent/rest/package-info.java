/** The REST API for members, load balancers and operators. Internal API. */
package org.pgregent.rest;
