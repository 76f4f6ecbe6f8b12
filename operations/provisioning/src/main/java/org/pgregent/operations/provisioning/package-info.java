/** Creates the certificates, the secrets and the files of a node, and replaces them. Internal API. */
package org.pgregent.operations.provisioning;
