package org.pgregent.dcs.zookeeper;

import java.util.List;
import org.apache.curator.framework.api.CuratorEvent;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.data.ACL;

/** Applies the agents' ACL to the built-in nodes of embedded servers, which any client may write initially. */
final class RootAclInitializer {

    private static final List<String> BUILT_IN_NODES = List.of("/", "/zookeeper", "/zookeeper/quota");

    private final CuratorConnection connection;
    private final List<ACL> acls;

    RootAclInitializer(CuratorConnection connection, List<ACL> acls) {
        this.connection = connection;
        this.acls = acls;
    }

    /** Sets the ACLs asynchronously and ignores failures, because this is repeated on every connection. */
    void restrictAccess() {
        if (acls.equals(ZooDefs.Ids.OPEN_ACL_UNSAFE)) {
            return;
        }
        for (String path : BUILT_IN_NODES) {
            connection
                    .send((client, answer) ->
                            client.getACL().inBackground(answer).forPath(path))
                    .thenAccept(response -> restrictIfOpen(path, response));
        }
    }

    private void restrictIfOpen(String path, CuratorEvent response) {
        if (response.getResultCode() == Code.OK.intValue()
                && response.getACLList().equals(ZooDefs.Ids.OPEN_ACL_UNSAFE)) {
            connection.send((client, answer) ->
                    client.setACL().withACL(acls).inBackground(answer).forPath(path));
        }
    }
}
