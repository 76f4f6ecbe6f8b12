package org.pgregent.rest.health;

import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;

/** A problem and its remedy. It is critical if writes have stopped or are about to stop. */
public record Finding(Check check, boolean critical, String problem, String remedy) {

    /** The kinds of problems. Their labels appear in JSON, in metrics and in docs/health.md. */
    public enum Check {
        DCS,
        DCS_SERVER,
        LEADER,
        PAUSE,
        ABSENT_MEMBER,
        AGENT,
        FAILOVER,
        REPLICATION,
        KEPT_COMMITS,
        LAG,
        SYNCHRONOUS_STANDBY,
        SLOT,
        ARCHIVE,
        DISK,
        LOGIN,
        CERTIFICATE,
        PENDING_RESTART,
        VERSIONS;

        public String label() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    static Finding warning(Check check, String problem, String remedy) {
        return new Finding(check, false, problem, remedy);
    }

    public Map<String, Object> toJson() {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("check", check.label());
        json.put("severity", critical ? "critical" : "warning");
        json.put("problem", problem);
        json.put("remedy", remedy);
        return json;
    }

    /** Parses another member's finding. A check that only a later version knows counts as {@link Check#AGENT}. */
    static Finding fromJson(Map<?, ?> json) {
        return new Finding(
                Stream.of(Check.values())
                        .filter(check -> check.label().equals(json.get("check")))
                        .findFirst()
                        .orElse(Check.AGENT),
                "critical".equals(json.get("severity")),
                String.valueOf(json.get("problem")),
                String.valueOf(json.get("remedy")));
    }

    static String size(long bytes) {
        return bytes < 10L << 30 ? (bytes >> 20) + " MB" : (bytes >> 30) + " GB";
    }
}
