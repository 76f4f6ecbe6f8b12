package org.pgregent.host;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Lengthens the time limits of diagnostic requests on an overloaded machine, where a slow answer does not mean a
 * failure. No lease or election may depend on it.
 */
public final class ProcessorLoad {
    /** The usual time limits suffice for up to this many runnable threads per processor. */
    private static final int TOLERATED = 5;

    private static final int FACTOR_MAX = 5;

    private ProcessorLoad() {}

    public static Duration stretch(Duration limit) {
        try {
            // Both files describe the whole machine, even in a container.
            return limit.multipliedBy(
                    factor(Files.readString(Path.of("/proc/loadavg")), Files.readAllLines(Path.of("/proc/stat"))));
        } catch (IOException withoutProcFs) {
            return limit;
        }
    }

    static long factor(String loadavg, List<String> stat) {
        Matcher runnable = Pattern.compile(" (\\d+)/").matcher(loadavg);
        long processors = stat.stream()
                .filter(line -> line.startsWith("cpu") && !line.startsWith("cpu "))
                .count();
        if (!runnable.find() || processors == 0) {
            return 1;
        }
        return Math.min(FACTOR_MAX, 1 + Long.parseLong(runnable.group(1)) / processors / TOLERATED);
    }
}
