/** Containers, disks and an S3 server. This package knows nothing about clusters. */
package org.pgregent.soak.machine;
