/** The rolling update of a Kubernetes StatefulSet. Internal API. */
package org.pgregent.ctl.rollout;
