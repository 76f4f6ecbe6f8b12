/** The DCS plug-in for ZooKeeper, external or embedded; see ADRs 2 and 3. Internal API. */
package org.pgregent.dcs.zookeeper;
