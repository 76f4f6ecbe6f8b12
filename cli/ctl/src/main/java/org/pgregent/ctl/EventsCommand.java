package org.pgregent.ctl;

import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import org.pgregent.admin.Admin;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Event;
import org.pgregent.admin.model.EventList;
import org.pgregent.ctl.client.CtlException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "events",
        description = {
            "Show what has happened: leader changes, changes of health and of the configuration,"
                    + " operations, and who has fetched backup keys or logs.",
            "",
            "Every node keeps the last 200 events of each category, so they survive the loss of a node."
                    + " With regent.webhook in the nodes' files,"
                    + " the changes of health and of the leader are also posted to that URL."
        },
        footer = {
            "",
            "  regentctl events",
            "  regentctl events --only config -n 200",
            "  regentctl events --test-webhook"
        })
final class EventsCommand extends AdminCommand {
    private static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ssx", Locale.ROOT).withZone(ZoneId.systemDefault());

    private enum Category {
        leader,
        health,
        operation,
        config,
        access
    }

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(
            names = {"-n", "--last"},
            paramLabel = "N",
            description = "How many events to show at most. Default: ${DEFAULT-VALUE}.")
    private int count = 50;

    @Option(names = "--only", paramLabel = "CATEGORY", split = ",", description = "Some of ${COMPLETION-CANDIDATES}.")
    private List<Category> categories = new ArrayList<>();

    @Option(names = "--test-webhook", description = "Make every member send a test message to its webhook.")
    private boolean testWebhook;

    @Override
    Object perform() throws CtlException, AdminException, InterruptedException {
        Admin admin = adminDespiteOutage(name);
        if (testWebhook) {
            return say(admin.testWebhook().summary());
        }
        EventList all = admin.events();
        List<Event> chosen = all.events().stream().filter(this::isChosen).toList();
        List<Event> shown =
                chosen.stream().skip(Math.max(0, chosen.size() - count)).toList();
        if (chosen.isEmpty()) {
            say("No such event is recorded.");
        } else if (shown.size() < chosen.size()) {
            say("These are the last " + shown.size() + " of " + chosen.size() + " events; -n shows more.");
        }
        shown.forEach(this::print);
        all.omissions().forEach(problem -> terminal().printError("Warning: " + problem.message()));
        return new EventList(shown, all.omissions());
    }

    private boolean isChosen(Event event) {
        return categories.isEmpty()
                || categories.stream().anyMatch(each -> each.name()
                        .equalsIgnoreCase(event.category().name()));
    }

    private void print(Event event) {
        String margin = "%s  %-9s  "
                .formatted(TIME.format(event.time()), event.category().name().toLowerCase(Locale.ROOT));
        for (String line : event.lines()) {
            say(margin + line);
            margin = " ".repeat(margin.length());
        }
    }
}
