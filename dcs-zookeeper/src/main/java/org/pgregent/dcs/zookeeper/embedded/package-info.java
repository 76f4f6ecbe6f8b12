/** The ZooKeeper server inside an agent, and the membership of its quorum. Internal API. */
package org.pgregent.dcs.zookeeper.embedded;
