package org.pgregent.core.model;

/** The value of a DCS key together with its opaque version, which a conditional write can be based on. */
public record Versioned<T>(T value, String version) {}
