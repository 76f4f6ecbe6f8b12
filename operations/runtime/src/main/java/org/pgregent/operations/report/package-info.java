/** Collects what a bug report needs to know about a member. */
@NullMarked
package org.pgregent.operations.report;

import org.jspecify.annotations.NullMarked;
