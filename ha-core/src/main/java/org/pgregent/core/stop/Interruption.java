package org.pgregent.core.stop;

import java.util.List;
import java.util.stream.Stream;

/** The events that can interrupt a planned stop, and the table of what each does in each phase. */
public enum Interruption {
    /** The agent is asked to exit. */
    AGENT_SHUTDOWN,
    LOST_DCS,
    LOST_KEY,
    /** The /failover key no longer holds the request. */
    WITHDRAWN,
    /** The cluster is paused, and no request names a candidate. */
    PAUSE,
    /** PostgreSQL is down, or is about to be, without a shutdown checkpoint. */
    CRASH;

    /** What a planned stop does about an interruption. */
    public enum Response {
        CONTINUE,
        /** The planned stop continues in the same phase, but its purpose becomes {@link Purpose#AGENT_SHUTDOWN}. */
        TAKE_OVER,
        ROLL_BACK,
        /** The planned stop is dropped, and the other rules deal with PostgreSQL in its current state. */
        ABANDON
    }

    /**
     * The {@link Response} to each interruption (columns) for each purpose and phase (rows). A dash marks a combination
     * that cannot occur.
     */
    public static final String TABLE = """
            Purpose         Phases                    AGENT_SHUTDOWN  LOST_DCS  LOST_KEY  WITHDRAWN  PAUSE      CRASH
            SWITCHOVER      CONNECT,CHECKPOINT,DRAIN  TAKE_OVER       CONTINUE  ABANDON   ABANDON    ABANDON    CONTINUE
            SWITCHOVER      STOP,CONFIRM              TAKE_OVER       CONTINUE  ABANDON   ROLL_BACK  ROLL_BACK  ROLL_BACK
            SWITCHOVER      TAKE_BACK                 TAKE_OVER       CONTINUE  ABANDON   CONTINUE   CONTINUE   CONTINUE
            FAILOVER        CONNECT,CHECKPOINT,DRAIN  TAKE_OVER       CONTINUE  ABANDON   ABANDON    ABANDON    CONTINUE
            FAILOVER        STOP,CONFIRM              TAKE_OVER       CONTINUE  ABANDON   ROLL_BACK  ROLL_BACK  ABANDON
            FAILOVER        TAKE_BACK                 TAKE_OVER       CONTINUE  ABANDON   CONTINUE   CONTINUE   CONTINUE
            NEW_GENERATION  CONNECT,CHECKPOINT,DRAIN  TAKE_OVER       CONTINUE  ABANDON   -          CONTINUE   CONTINUE
            NEW_GENERATION  STOP,CONFIRM,TAKE_BACK    TAKE_OVER       CONTINUE  ABANDON   -          CONTINUE   CONTINUE
            AGENT_SHUTDOWN  CONNECT,CHECKPOINT,DRAIN  -               CONTINUE  ABANDON   -          ABANDON    CONTINUE
            AGENT_SHUTDOWN  STOP,CONFIRM,TAKE_BACK    -               CONTINUE  ABANDON   -          ABANDON    CONTINUE
            """;

    private static final List<List<String>> ROWS =
            TABLE.lines().map(line -> List.of(line.split(" +"))).toList();

    /** Looks up this interruption in {@link #TABLE}. */
    public Response responseOf(Purpose purpose, Phase phase) {
        return ROWS.stream()
                .filter(row -> row.get(0).equals(purpose.name())
                        && Stream.of(row.get(1).split(",")).anyMatch(phase.name()::equals))
                .map(row -> Response.valueOf(row.get(ROWS.get(0).indexOf(name()))))
                .findFirst()
                .orElseThrow();
    }
}
