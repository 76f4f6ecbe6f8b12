/** The WAL archive, and backups with pgBackRest. None of this runs in the HA loop. */
package org.pgregent.operations.backup;
