/** The jobs of a DBA, as the manual describes them. */
package org.pgregent.soak.operation;
