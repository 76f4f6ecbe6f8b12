/** The rules of the HA cycle, listed in {@link org.pgregent.core.rules.RuleBook}. Internal API. */
package org.pgregent.core.rules;
