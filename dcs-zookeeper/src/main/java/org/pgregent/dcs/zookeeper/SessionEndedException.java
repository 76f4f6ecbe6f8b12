package org.pgregent.dcs.zookeeper;

/** Thrown when the server reports the session as expired or closed. The request was not and will not be applied. */
final class SessionEndedException extends Exception {

    private static final long serialVersionUID = 1L;

    SessionEndedException(String sessionId) {
        super("ZooKeeper session " + sessionId + " has expired or was closed");
    }
}
