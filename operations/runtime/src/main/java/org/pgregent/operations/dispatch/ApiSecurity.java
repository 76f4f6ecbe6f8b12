package org.pgregent.operations.dispatch;

import java.util.function.BooleanSupplier;

/** How this agent's REST API is protected at present. */
public record ApiSecurity(BooleanSupplier authenticatesCallers, BooleanSupplier verifiesMembers) {}
