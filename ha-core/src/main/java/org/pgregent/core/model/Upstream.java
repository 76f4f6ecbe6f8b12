package org.pgregent.core.model;

public record Upstream(NodeName name, String host, int port, String database) {}
