package org.pgregent.dcs.kubernetes;

import java.util.Locale;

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

    @Override
    public String toString() {
        return resource.path() + "/" + name;
    }
}
