package org.pgregent.ctl.rollout;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.host.Deadline;
import org.pgregent.host.Subprocess;
import org.pgregent.operations.maintenance.Nodes;

/** Accesses a StatefulSet with kubectl. Commands for the agents run inside a pod, using that pod's credentials. */
public final class KubectlStatefulSet implements Nodes {

    /** Runs regentctl, or else patronictl: during a migration from Patroni, the old pods have only patronictl. */
    private static final String CTL = "exec \"$(command -v regentctl || echo patronictl)\" \"$@\"";

    private static final int TIMEOUT_SECONDS = 120;

    private final ObjectMapper mapper = new ObjectMapper();
    private final List<String> kubectl;
    private final String name;

    /** @param kubectl the kubectl command, including its global options */
    public KubectlStatefulSet(List<String> kubectl, String name) {
        this.kubectl = List.copyOf(kubectl);
        this.name = name;
    }

    @Override
    public List<Node> nodes() throws AdminException, InterruptedException {
        JsonNode set = json(run(List.of("get", "statefulset", name, "-o", "json")));
        if (!set.at("/spec/updateStrategy/type").asText().equals("OnDelete")) {
            throw new RefusedException("Kubernetes replaces the pods of " + name
                    + " automatically: set the StatefulSet's updateStrategy to OnDelete");
        }
        if (set.at("/spec/replicas").asInt() < 2) {
            throw new RefusedException(name + " has no second pod to switch over to: use kubectl delete pod");
        }
        long generation = set.at("/metadata/generation").asLong();
        if (set.at("/status/observedGeneration").asLong() < generation) {
            // Wait for the controller: right after kubectl apply, updateRevision still names the old pod template.
            run(List.of("wait", "statefulset/" + name, "--for=jsonpath={.status.observedGeneration}=" + generation));
            return nodes();
        }
        List<Node> pods = new ArrayList<>();
        for (int index = 0; index < set.at("/spec/replicas").asInt(); index++) {
            int number = set.at("/spec/ordinals/start").asInt() + index;
            pods.add(pod(name + "-" + number, set.at("/status/updateRevision").asText()));
        }
        return pods;
    }

    private Node pod(String podName, String revision) throws AdminException, InterruptedException {
        JsonNode pod = json(run(List.of("get", "pod", podName, "--ignore-not-found", "-o", "json")));
        if (!pod.has("metadata") || pod.path("metadata").has("deletionTimestamp")) {
            return new Node(podName, false, false);
        }
        boolean ready = false;
        for (JsonNode condition : pod.at("/status/conditions")) {
            ready |= condition.path("type").asText().equals("Ready")
                    && condition.path("status").asText().equals("True");
        }
        return new Node(
                podName,
                !pod.at("/metadata/labels/controller-revision-hash").asText().equals(revision),
                ready);
    }

    @Override
    public Members members(String pod) throws AdminException, InterruptedException {
        boolean paused = ctl(pod, "show-config").lines().anyMatch("pause: true"::equals);
        Optional<String> leader = Optional.empty();
        Set<String> streaming = new HashSet<>();
        for (JsonNode row : json(ctl(pod, "list", "-f", "json"))) {
            String state = row.path("State").asText();
            if (!row.path("Member").asText().matches("[a-z0-9][a-z0-9.-]*")) {
                // Skip a member whose name is not a valid pod name, because the name is passed to kubectl.
                continue;
            }
            if (row.path("Role").asText().equals("Leader") && state.equals("running")) {
                leader = Optional.of(row.path("Member").asText());
            } else if (state.equals("streaming")) {
                streaming.add(row.path("Member").asText());
            }
        }
        return new Members(leader, streaming, paused);
    }

    @Override
    public void renew(String pod) throws AdminException, InterruptedException {
        run(List.of("delete", "pod", pod, "--wait=false"));
    }

    @Override
    public String activity() {
        return "Replacing";
    }

    @Override
    public void switchOver(String leader) throws AdminException, InterruptedException {
        // Check the output, because the command exits with 0 even if the switchover is refused.
        String answer = ctl(leader, "switchover", "--leader", leader, "--force").strip();
        if (!answer.contains("Successfully switched over")) {
            String reason = answer.substring(answer.lastIndexOf('\n') + 1);
            // The caller retries a RefusedException. Status 412 is temporary: no candidate is eligible yet, for example
            // until a synchronous standby is chosen.
            throw reason.contains("details: 412") ? new RefusedException(reason) : Nodes.stepFailed(reason);
        }
    }

    private String ctl(String pod, String... arguments) throws AdminException, InterruptedException {
        List<String> command = new ArrayList<>(List.of("exec", "--quiet", pod, "--", "sh", "-c", CTL, "ctl"));
        command.addAll(List.of(arguments));
        return run(command);
    }

    private JsonNode json(String text) throws RefusedException {
        try {
            return mapper.readTree(text);
        } catch (JsonProcessingException e) {
            throw new RefusedException("the output of kubectl is not valid JSON: " + e.getOriginalMessage());
        }
    }

    private String run(List<String> arguments) throws AdminException, InterruptedException {
        List<String> command = new ArrayList<>(kubectl);
        command.addAll(arguments);
        try {
            Subprocess.Result result =
                    new Subprocess(command).separateErrors().run(Deadline.in(Duration.ofSeconds(TIMEOUT_SECONDS)));
            if (result.code() != 0) {
                throw new RefusedException("kubectl " + arguments.get(0) + " failed: "
                        + result.errors().strip());
            }
            return result.output();
        } catch (Subprocess.TimedOutException e) {
            throw new RefusedException(
                    "kubectl " + arguments.get(0) + " did not finish within " + TIMEOUT_SECONDS + " s");
        } catch (IOException e) {
            throw new RefusedException("kubectl cannot be run; it must be in PATH: " + e.getMessage());
        }
    }
}
