/** Administers a running cluster through the REST API of its agents. Begin with {@link org.pgregent.admin.Admin}. */
@NullMarked
package org.pgregent.admin;

import org.jspecify.annotations.NullMarked;
