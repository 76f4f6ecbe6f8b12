package org.pgregent.operations.health;

import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.admin.model.HealthCode;
import org.pgregent.admin.model.HealthProblem;
import org.pgregent.admin.model.HealthProblem.Severity;

/**
 * A problem and its remedy.
 *
 * @param about the member whose loss would explain the problem, or an empty string
 */
public record Finding(
        Check check, Optional<HealthCode> code, Severity severity, String problem, String remedy, String about) {

    private Finding(HealthCode code, Severity severity, String problem, String remedy) {
        this(Check.valueOf(code.check().toUpperCase(Locale.ROOT)), Optional.of(code), severity, problem, remedy, "");
    }

    public Finding(HealthCode code, boolean critical, String problem, String remedy) {
        this(code, critical ? Severity.CRITICAL : Severity.WARNING, problem, remedy);
    }

    public boolean critical() {
        return severity == Severity.CRITICAL;
    }

    Finding about(String member) {
        return new Finding(check, code, severity, problem, remedy, member);
    }

    static Finding notice(HealthCode code, String problem, String remedy) {
        return new Finding(code, Severity.NOTICE, problem, remedy);
    }

    /**
     * The kinds of problems, ordered so that causes come before their effects. Their labels appear in JSON, in metrics
     * and in docs/health.md.
     */
    public enum Check {
        DCS,
        LEADER,
        ABSENT_MEMBER,
        DCS_SERVER,
        PAUSE,
        AGENT,
        KEPT_COMMITS,
        GENERATION,
        REPLICATION,
        LAG,
        SYNCHRONOUS_STANDBY,
        FAILOVER,
        MAINTENANCE,
        RECOVERY,
        PLATFORM,
        POOLER,
        SLOT,
        ARCHIVE,
        BACKUP,
        DISK,
        WRAPAROUND,
        LOGIN,
        CERTIFICATE,
        CLOCK,
        SETTINGS,
        PENDING_RESTART,
        VERSIONS;

        public String label() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    static Finding warning(HealthCode code, String problem, String remedy) {
        return new Finding(code, false, problem, remedy);
    }

    public static Finding expiredCertificates(Collection<String> machines) {
        String problem =
                machines.size() == 1 ? "The certificate of %s has expired" : "The certificates of %s have expired";
        return new Finding(
                HealthCode.CERTIFICATE_EXPIRED,
                true,
                problem.formatted(list(machines, "and")) + ", so new TLS connections fail",
                "Run 'sudo regent renew' there or, with a CA of your own, replace the files and reload");
    }

    public HealthProblem published() {
        return new HealthProblem(
                check.label(),
                code,
                severity,
                problem,
                remedy,
                about.isEmpty() ? Optional.empty() : Optional.of(about));
    }

    public Map<String, Object> toJson() {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("check", check.label());
        code.ifPresent(known -> json.put("code", known.name().toLowerCase(Locale.ROOT)));
        json.put("severity", severity.name().toLowerCase(Locale.ROOT));
        json.put("problem", problem);
        json.put("remedy", remedy);
        if (!about.isEmpty()) {
            json.put("about", about);
        }
        return json;
    }

    /** Parses another member's finding. A check that only a later version knows counts as {@link Check#AGENT}. */
    static Finding fromJson(Map<?, ?> json) {
        return new Finding(
                Stream.of(Check.values())
                        .filter(check -> check.label().equals(json.get("check")))
                        .findFirst()
                        .orElse(Check.AGENT),
                Optional.ofNullable(json.get("code")).map(Finding::codeNamed),
                Stream.of(Severity.values())
                        .filter(known -> known.name().equalsIgnoreCase(String.valueOf(json.get("severity"))))
                        .findFirst()
                        .orElse(Severity.WARNING),
                String.valueOf(json.get("problem")),
                String.valueOf(json.get("remedy")),
                Objects.toString(json.get("about"), ""));
    }

    private static HealthCode codeNamed(Object name) {
        return Stream.of(HealthCode.values())
                .filter(known -> known.name().equalsIgnoreCase(name.toString()))
                .findFirst()
                .orElse(HealthCode.UNKNOWN);
    }

    /** Returns, for example, "n1, n2 and n3". */
    static String list(Collection<?> names, String conjunction) {
        return names.stream()
                .map(Object::toString)
                .collect(Collectors.joining(", "))
                .replaceFirst(", (?!.*, )", " " + conjunction + " ");
    }
}
