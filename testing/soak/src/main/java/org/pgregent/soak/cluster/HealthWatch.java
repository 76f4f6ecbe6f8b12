package org.pgregent.soak.cluster;

import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.pgregent.soak.check.Health;
import org.pgregent.soak.check.HealthAgreement;
import org.pgregent.soak.check.Period;
import org.pgregent.soak.check.Violation;
import org.pgregent.soak.machine.Command;
import org.pgregent.soak.machine.Machine;
import org.pgregent.soak.machine.Site;

/** Asks the agents for their health in turn, as a monitoring system would, and acts on it as an operator would. */
public final class HealthWatch {

    private static final ObjectMapper JSON =
            new ObjectMapper().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);

    /**
     * Fetches the health report with curl, at a tenth of the cost of 'regentctl health'. The script reads the password
     * each time, because a rotation changes it.
     */
    private static final String QUERY = """
            cd /etc/pgregent
            grep -A1 'username: regent$' node.yml | grep -oE '[0-9a-f]{40}' | sed 's/^/user=regent:/' |
              curl -fsS -m 15 --cacert ca.crt --config - https://%s:8008/regent/health""";

    private static final Duration INTERVAL = Duration.ofSeconds(3);

    /** The cluster has this long to cure a problem by itself before the advised command is run. */
    private static final Duration PATIENCE = Duration.ofSeconds(45);

    private static final Duration TIMEOUT = Duration.ofMinutes(5);

    private final Site site;
    private final List<HealthAgreement.Report> reports = new CopyOnWriteArrayList<>();
    private final NavigableMap<Instant, String> remedies = new ConcurrentSkipListMap<>();
    private final FutureTask<Void> polling = new FutureTask<>(this::poll);
    private volatile Health lastHealthy = new Health(Health.State.UNKNOWN, "", List.of());

    HealthWatch(Site site) {
        this.site = site;
    }

    void start() {
        Thread thread = new Thread(polling, "health");
        thread.setDaemon(true);
        thread.start();
    }

    private Void poll() throws IOException, InterruptedException {
        while (true) {
            for (Machine machine : site.machines()) {
                if (machine.isRunning()) {
                    ask(machine);
                }
                Thread.sleep(INTERVAL.toMillis());
            }
        }
    }

    /** Returns the report of this machine's agent. Its state is UNKNOWN if the agent does not answer. */
    public Health ask(Machine machine) throws IOException, InterruptedException {
        Instant asked = Instant.now();
        Command query = machine.inspect(QUERY.formatted(machine.address()));
        if (query.exitCode() != 0) {
            return new Health(Health.State.UNKNOWN, machine + " does not answer: " + query.output(), List.of());
        }
        Health health = JSON.readValue(query.output(), Health.class);
        if (reports.isEmpty()
                || !reports.get(reports.size() - 1).health().problems().equals(health.problems())) {
            site.log("health on " + machine + ": " + health.state() + ": " + health.summary());
        }
        reports.add(new HealthAgreement.Report(machine.name(), new Period(asked, Instant.now()), health));
        return health;
    }

    /**
     * Waits until all agents report a healthy cluster, and runs the commands that they advise for a problem that lasts.
     */
    public void awaitHealthy() throws IOException, InterruptedException, ExecutionException {
        if (polling.isDone()) {
            polling.get();
        }
        Instant limit = Instant.now().plus(TIMEOUT);
        Map<String, Instant> advisedSince = new LinkedHashMap<>();
        for (Health health = worst(); !health.isHealthy(); health = worst()) {
            if (Instant.now().isAfter(limit)) {
                throw new Violation("The cluster is not OK after " + TIMEOUT.toMinutes() + " minutes: " + health);
            }

            for (String command : health.advisedCommands()) {
                Instant since = advisedSince.computeIfAbsent(command, any -> Instant.now());
                if (Instant.now().isAfter(since.plus(PATIENCE))) {
                    follow(command);
                    advisedSince.remove(command);
                    break;
                }
            }
            Thread.sleep(INTERVAL.toMillis());
        }
    }

    private Health worst() throws IOException, InterruptedException {
        Health health = lastHealthy;
        for (Machine machine : site.machines()) {
            health = ask(machine);
            if (!health.isHealthy()) {
                return health;
            }
        }
        lastHealthy = health;
        return health;
    }

    /** Runs an advised command. A failure is only recorded, because the next health report shows whether it helped. */
    private void follow(String command) throws IOException, InterruptedException {
        int code = site.machines().get(0).start(command, "y\n").exitCode();
        remedies.put(Instant.now(), code == 0 ? command : command + " (exit code " + code + ")");
    }

    Health lastHealthy() {
        return lastHealthy;
    }

    public List<HealthAgreement.Report> reports() {
        return List.copyOf(reports);
    }

    /** Returns the advised commands that were run in this period. */
    public List<String> remedies(Period period) {
        return List.copyOf(remedies.subMap(period.from(), period.until()).values());
    }
}
