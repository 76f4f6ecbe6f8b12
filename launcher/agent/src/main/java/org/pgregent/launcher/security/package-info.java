/** User switching, file ownership checks and TLS cipher selection. Internal API. */
package org.pgregent.launcher.security;
