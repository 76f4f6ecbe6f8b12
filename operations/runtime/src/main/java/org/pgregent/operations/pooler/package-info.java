/** Pauses and resumes connection poolers, and lists the sessions of clients. */
package org.pgregent.operations.pooler;
