/** The decisions of a restore or an upgrade that replaces the data of the whole cluster. */
@NullMarked
package org.pgregent.core.generation;

import org.jspecify.annotations.NullMarked;
