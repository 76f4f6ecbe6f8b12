package org.pgregent.rest.client;

import java.io.IOException;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.function.Supplier;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.net.RestRequests;
import org.pgregent.operations.backup.Backups;
import org.pgregent.pg.process.DataDirectory;
import org.slf4j.LoggerFactory;

/** Carries the requests of {@link Backups} or of a change of generation over their {@code path}. A failure is the field {@code error} of the response. */
public record HttpBackups(String path, HttpPeers peers, Supplier<Optional<String>> credentials)
        implements Backups.Members {

    public static Map<String, Object> answer(Backups backups, Map<String, ?> request) {
        if (Set.of("options", "prepare", "forget").contains(String.valueOf(request.get("action")))) {
            LoggerFactory.getLogger(HttpBackups.class)
                    .info("A REST request reads or changes the keys of a backup repository: {}", request.get("action"));
        }
        return answer(() -> backups.handle(new HashMap<>(request)));
    }

    public interface Handler {
        Map<String, Object> run() throws PostgresException, IOException, InterruptedException;
    }

    public static Map<String, Object> answer(Handler handler) {
        try {
            return handler.run();
        } catch (PostgresException e) {
            return Map.of("error", String.valueOf(e.getMessage()));
        } catch (IOException e) {
            return Map.of("error", DataDirectory.reason(e));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Map.of("error", "the agent is shutting down");
        }
    }

    @Override
    public Map<String, Object> ask(MemberView member, Map<String, Object> request, Duration timeout)
            throws PostgresException, InterruptedException {
        String url = member.apiUrl()
                .flatMap(RestRequests::baseOf)
                .orElseThrow(() -> new PostgresException(member.name() + " has no REST API"));
        try {
            HttpResponse<String> response = peers.post(url + path, Json.spaced(request), credentials.get(), timeout)
                    .get();
            Map<String, Object> answer =
                    Json.object(response.body()).orElse(Map.of("error", "status " + response.statusCode()));
            if (answer.containsKey("error")) {
                throw new PostgresException(String.valueOf(answer.get("error")));
            }
            return answer;
        } catch (ExecutionException e) {
            throw new PostgresException(member.name() + " does not answer", e);
        }
    }
}
