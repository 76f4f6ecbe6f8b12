package org.pgregent.admin.model;

import com.fasterxml.jackson.annotation.JsonTypeInfo;

/** What a successful operation has produced. */
@JsonTypeInfo(use = JsonTypeInfo.Id.SIMPLE_NAME, property = "type")
public sealed interface Result permits Completed, NewLeader, BackupTaken, Copy, DataReplaced, Plan, UpgradeFindings {
    /** Returns a few sentences for the operator. Their wording may change. */
    String summary();
}
