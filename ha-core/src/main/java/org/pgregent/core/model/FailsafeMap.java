package org.pgregent.core.model;

import java.util.Collections;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/** The /failsafe key: the members that a primary contacts in a DCS outage. Only they may become the next leader. */
public record FailsafeMap(SortedMap<String, String> apiUrls) {

    public static final FailsafeMap EMPTY = new FailsafeMap(new TreeMap<>());

    public FailsafeMap {
        apiUrls = Collections.unmodifiableSortedMap(new TreeMap<>(apiUrls));
    }

    public static FailsafeMap of(Map<String, ?> fields) {
        SortedMap<String, String> urls = new TreeMap<>();
        fields.forEach((name, url) -> urls.put(name, String.valueOf(url)));
        urls.keySet().removeIf(name -> !NodeName.isValid(name));
        return new FailsafeMap(urls);
    }

    public boolean names(NodeName name) {
        return apiUrls.containsKey(name.value());
    }

    public boolean admits(NodeName name) {
        return apiUrls.isEmpty() || names(name);
    }

    public FailsafeMap plus(FailsafeMap newer) {
        SortedMap<String, String> urls = new TreeMap<>(apiUrls);
        urls.putAll(newer.apiUrls);
        return new FailsafeMap(urls);
    }

    public FailsafeMap without(NodeName name) {
        SortedMap<String, String> urls = new TreeMap<>(apiUrls);
        urls.remove(name.value());
        return new FailsafeMap(urls);
    }
}
