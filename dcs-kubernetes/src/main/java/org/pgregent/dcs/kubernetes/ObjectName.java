package org.pgregent.dcs.kubernetes;

import java.util.Locale;

/** Names an object within the namespace. */
record ObjectName(Resource resource, String name) {

    enum Resource {
        PODS,
        ENDPOINTS,
        CONFIGMAPS,
        SERVICES;

        String path() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    /** As in the API's paths and for kubectl. */
    @Override
    public String toString() {
        return resource.path() + "/" + name;
    }
}
