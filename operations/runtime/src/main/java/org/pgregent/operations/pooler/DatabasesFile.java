package org.pgregent.operations.pooler;

import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.model.Upstream;
import org.pgregent.host.AtomicFiles;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sets the host and port of the entries in PgBouncer's [databases] section, and leaves the rest of the file as it is.
 */
final class DatabasesFile {

    private static final Logger LOG = LoggerFactory.getLogger(DatabasesFile.class);

    private static final Pattern ENTRY = Pattern.compile("\\s*(\"(?:[^\"]|\"\")*\"|[^\\s=;#%\\[][^\\s=]*)\\s*=(.*)");
    private static final Pattern PARAMETER = Pattern.compile("\\s*(\\w+)\\s*=\\s*('(?:[^']|'')*'|\\S*)");

    private static final long SETTLED_MILLIS = 1000;

    private DatabasesFile() {}

    /**
     * Returns true if the file does not point to this primary, or cannot be read. A file that was just modified is not
     * reported, because someone may still be writing it.
     */
    static boolean isOutdated(Path file, Upstream primary) {
        try {
            String text = Files.readString(file, StandardCharsets.ISO_8859_1);
            long age =
                    System.currentTimeMillis() - Files.getLastModifiedTime(file).toMillis();
            return Math.abs(age) > SETTLED_MILLIS && !text.equals(pointedTo(text, primary.host(), primary.port()));
        } catch (IOException reportedByTheNextWrite) {
            return true;
        }
    }

    static void pointTo(Path link, Upstream primary) throws IOException {
        boolean exists = Files.exists(link);
        Path file = exists ? link.toRealPath() : link;
        // This charset maps bytes one to one, so that the file's own encoding does not matter.
        String old = exists ? Files.readString(file, StandardCharsets.ISO_8859_1) : "";
        String text = pointedTo(old, primary.host(), primary.port());
        if (text.equals(old)) {
            return;
        }
        byte[] content = text.getBytes(StandardCharsets.ISO_8859_1);
        if (!exists) {
            AtomicFiles.write(file, content, PosixFilePermissions.fromString("rw-r--r--"));
        } else if (!tryToReplace(file, content)) {
            // Overwrite before truncating, so that a full disk does not leave an empty file.
            try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE, StandardOpenOption.SYNC)) {
                Channels.newOutputStream(channel).write(content);
                channel.truncate(content.length);
            }
        }
    }

    /** Replaces the file atomically. Returns false if it must be overwritten instead, for example on a full disk. */
    private static boolean tryToReplace(Path file, byte[] content) throws IOException {
        PosixFileAttributes old = Files.readAttributes(file, PosixFileAttributes.class);
        String user = System.getProperty("user.name");
        // A new file would get the agent's owner and group, with which PgBouncer might no longer be able to read it.
        if (!old.owner().getName().equals(user) || !old.group().getName().equals(user)) {
            return false;
        }
        try {
            AtomicFiles.write(file, content, old.permissions());
            return true;
        } catch (IOException e) {
            LOG.debug("Could not replace {}; overwriting it instead", file, e);
            return false;
        }
    }

    /** Lines before the first section header count as entries, because the file may be included within [databases]. */
    static String pointedTo(String text, String host, String port) {
        String address = "host=" + host + " port=" + port;
        StringBuilder result = new StringBuilder();
        boolean inDatabases = true;
        boolean found = false;
        for (String line : text.lines().toList()) {
            if (line.strip().startsWith("[")) {
                inDatabases = line.strip().equals("[databases]");
            }
            Matcher entry = ENTRY.matcher(line);
            if (inDatabases && entry.matches()) {
                found = true;
                String others = withoutAddress(entry.group(2));
                result.append(entry.group(1)).append(" = ").append(address).append(others);
            } else {
                result.append(line);
            }
            result.append('\n');
        }
        return found ? result.toString() : result + "[databases]\n* = " + address + "\n";
    }

    private static String withoutAddress(String parameters) {
        return PARAMETER.matcher(parameters).replaceAll(parameter -> {
            boolean isAddress = parameter.group(1).matches("host|port");
            return isAddress
                    ? ""
                    : Matcher.quoteReplacement(" " + parameter.group().strip());
        });
    }
}
