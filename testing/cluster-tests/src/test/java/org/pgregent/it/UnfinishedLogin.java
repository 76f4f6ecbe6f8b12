package org.pgregent.it;

import java.sql.Connection;
import java.sql.DriverManager;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import org.postgresql.plugin.AuthenticationPlugin;
import org.postgresql.plugin.AuthenticationRequestType;

/** A login that halts after the server has read the role's verifier. Only one may exist at a time. */
public final class UnfinishedLogin {

    private static final Semaphore ASKED = new Semaphore(0);
    private static final Semaphore RESUMED = new Semaphore(0);

    private final FutureTask<Connection> login;

    UnfinishedLogin(String url, String user, String password) throws InterruptedException {
        String halting = url + "&authenticationPluginClassName=" + Halt.class.getName();
        login = new FutureTask<>(() -> DriverManager.getConnection(halting, user, password));
        Thread thread = new Thread(login, "unfinished login");
        thread.setDaemon(true);
        thread.start();
        ASKED.acquire();
    }

    Connection finish() throws InterruptedException, ExecutionException {
        RESUMED.release();
        return login.get();
    }

    /** pgjdbc instantiates this class by reflection when the server asks for the password. */
    public record Halt(Properties connection) implements AuthenticationPlugin {
        @Override
        public char[] getPassword(AuthenticationRequestType type) {
            ASKED.release();
            RESUMED.acquireUninterruptibly();
            return connection.getProperty("password").toCharArray();
        }
    }
}
