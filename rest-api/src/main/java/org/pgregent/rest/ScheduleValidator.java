package org.pgregent.rest;

import java.time.Instant;
import java.util.Optional;
import org.pgregent.core.model.ScheduledTime;
import org.pgregent.rest.RestApi.Reply;

final class ScheduleValidator {

    private ScheduleValidator() {}

    static Optional<Reply> refusal(String text, String what, Instant now) {
        Optional<ScheduledTime> time = ScheduledTime.parse(text);
        if (time.isEmpty()) {
            return Optional.of(Reply.text(
                    422, "Unable to parse scheduled timestamp. It should be in an unambiguous format, e.g. ISO 8601"));
        }
        Optional<Instant> due = time.get().instant();
        if (due.isEmpty()) {
            return Optional.of(Reply.text(400, "Timezone information is mandatory for the scheduled " + what));
        }
        return due.get().isBefore(now)
                ? Optional.of(Reply.text(422, "Cannot schedule " + what + " in the past"))
                : Optional.empty();
    }
}
