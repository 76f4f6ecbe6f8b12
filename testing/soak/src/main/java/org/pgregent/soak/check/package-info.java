/** Judges what the clients and the operator have observed. This package does no I/O. */
package org.pgregent.soak.check;
