/** The faults that strike between and during the operations. */
package org.pgregent.soak.fault;
