package org.pgregent.config.plugin;

import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;

/**
 * Runs plug-in code with the plug-in's loader as the context class loader, which libraries such as JNDI use to find
 * classes. Threads that the plug-in starts inherit the loader.
 */
record PluginContext(ClassLoader loader, String location) {

    interface Work<T, E extends Exception> {
        T run() throws E;
    }

    <T, E extends Exception> T run(Work<T, E> work) throws E {
        return within(loader, work);
    }

    static <T, E extends Exception> T within(ClassLoader loader, Work<T, E> work) throws E {
        Thread thread = Thread.currentThread();
        ClassLoader before = thread.getContextClassLoader();
        thread.setContextClassLoader(loader);
        try {
            return work.run();
        } finally {
            thread.setContextClassLoader(before);
        }
    }

    <T> T call(Work<T, DcsException> work) throws DcsException {
        try {
            return run(work);
        } catch (LinkageError e) {
            throw new DcsRefusedException(linkageErrorMessage(e), e);
        }
    }

    String linkageErrorMessage(LinkageError e) {
        return location + " is incompatible or incomplete: " + e
                + "; put the plug-in's jar and any missing library into one subdirectory, or use a"
                + " plug-in version built for these pgregent and Java versions";
    }
}
