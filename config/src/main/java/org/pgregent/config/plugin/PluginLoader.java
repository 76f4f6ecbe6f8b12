package org.pgregent.config.plugin;

import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.Collections;
import java.util.Enumeration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.pgregent.dcs.spi.DcsProvider;

/**
 * The class loader of one plug-in. It hides the agent's libraries except {@link #SHARED}, so versions cannot conflict,
 * and a missing dependency fails immediately instead of after a pgregent upgrade.
 */
final class PluginLoader extends URLClassLoader {

    /** The packages that the agent and all plug-ins load from the same class loader. */
    static final List<String> SHARED = List.of("org.pgregent.dcs.spi.", "org.slf4j.", "org.jspecify.");

    static {
        registerAsParallelCapable();
    }

    private final ClassLoader agentLoader = DcsProvider.class.getClassLoader();

    PluginLoader(String name, URL[] jars) {
        super(name, jars, ClassLoader.getPlatformClassLoader());
    }

    @Override
    protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
        synchronized (getClassLoadingLock(name)) {
            Class<?> loaded = findLoadedClass(name);
            if (loaded == null) {
                loaded = lookUp(name);
            }
            if (resolve) {
                resolveClass(loaded);
            }
            return loaded;
        }
    }

    /**
     * Loads java.* classes from the JDK, {@link #SHARED} packages from the agent, and other classes from the plug-in's
     * jars first. If the agent lacks a shared class, such as an SLF4J bridge, the plug-in's jars are searched too.
     */
    private Class<?> lookUp(String name) throws ClassNotFoundException {
        if (SHARED.stream().anyMatch(name::startsWith)) {
            try {
                return agentLoader.loadClass(name);
            } catch (ClassNotFoundException notInAgent) {
                return findClass(name);
            }
        }
        if (name.startsWith("java.")) {
            return getParent().loadClass(name);
        }
        try {
            return findClass(name);
        } catch (ClassNotFoundException notInPlugin) {
            return getParent().loadClass(name);
        }
    }

    @Override
    public @Nullable URL getResource(String name) {
        URL own = findResource(name);
        return own == null ? getParent().getResource(name) : own;
    }

    @Override
    public Enumeration<URL> getResources(String name) throws IOException {
        List<URL> all = Collections.list(findResources(name));
        all.addAll(Collections.list(getParent().getResources(name)));
        return Collections.enumeration(all);
    }
}
