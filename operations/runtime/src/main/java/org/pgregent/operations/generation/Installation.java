package org.pgregent.operations.generation;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.pg.process.GenerationFile;

/**
 * Exchanges the directories of two generations. All renames are first written to a journal, and each can be repeated, so that
 * the next agent completes what a crash has interrupted. The journal then remains as the list of the former data.
 */
record Installation(NewData data, Path journals) {
    /** The entries of a data directory that belong to the database. All others, such as the configuration, belong to the node. */
    static final Pattern OF_THE_DATABASE = Pattern.compile(
            "base|global|PG_VERSION|pg_(commit_ts|dynshmem|logical|multixact|notify|replslot|serial|snapshots|stat|stat_tmp|subtrans|tblspc|twophase|wal|xact)");

    private static final Pattern OF_ONE_RUN = Pattern.compile(
            "postmaster\\..*|.*\\.signal|promote|backup_(label|manifest).*|tablespace_map.*|current_logfiles|lost\\+found|pg_upgrade_output.d|pg_control.*|"
                    + GenerationFile.NAME);
    private static final String FORMER = ".former-";
    private static final ObjectMapper JSON = new ObjectMapper();

    /** Sets the former data aside and, if there is new data, moves that into its place. */
    void run(long change, boolean withNewData) throws PostgresException, IOException, InterruptedException {
        Path journal = journals.resolve("unfinished");
        // The previous agent may have died between the last rename and its record of that.
        if (Files.notExists(journal)
                && Files.exists((withNewData ? data.directory() : data.live()).resolve("global/pg_control"))) {
            // A node that was down has not been checked, and a journal that cannot be completed would block it for
            // good.
            if (!withNewData && !data.obstacles().isEmpty()) {
                throw new PostgresException(
                        String.join("; ", data.obstacles()) + ". Or move the former data away yourself");
            }

            AtomicFiles.createPrivateDirectory(journals);
            AtomicFiles.write(
                    journal, JSON.writeValueAsBytes(plan(unusedSuffix(change), withNewData)), AtomicFiles.PRIVATE_FILE);
        }
        if (Files.exists(journal)) {
            for (String[] line : JSON.readValue(journal.toFile(), String[][].class)) {
                apply(line[0], Path.of(line[1]), Path.of(line[2]));
            }
            Files.move(journal, journals.resolve(UUID.randomUUID() + ".json"));
            AtomicFiles.sync(journals);
        }
    }

    private String unusedSuffix(long change) {
        String suffix = FORMER + Instant.ofEpochSecond(change / 1000).toString().replaceAll("[-:]", "");
        return Files.exists(NewData.sibling(data.live(), suffix)) ? unusedSuffix(change + 1000) : suffix;
    }

    /** Copies the node's plain files. The others are moved by the journal: logs can be large, and a key may have to stay root's. */
    private void keepOwnFiles(Path former, List<List<String>> lines)
            throws PostgresException, IOException, InterruptedException {
        for (Path own : NewData.list(data.live())) {
            String name = own.getFileName().toString();
            Path kept = data.directory().resolve(name);
            if (OF_THE_DATABASE.matcher(name).matches()
                    || OF_ONE_RUN.matcher(name).matches()) {
                continue;
            }
            if (Files.isRegularFile(own, LinkOption.NOFOLLOW_LINKS)
                    && Files.isReadable(own)
                    && Files.size(own) < 1 << 20
                    && Files.getOwner(own).equals(Files.getOwner(data.directory()))) {
                Files.copy(own, kept, StandardCopyOption.REPLACE_EXISTING);
            } else {
                lines.add(line("move", former.resolve(name), kept));
            }
        }
        NewData.run("sync", "-f", data.directory());
    }

    /** The data directory leaves first and arrives last, so that it is never complete with another generation's tablespace. */
    List<List<String>> plan(String suffix, boolean withNewData)
            throws PostgresException, IOException, InterruptedException {
        List<List<String>> lines = new ArrayList<>();
        Path live = data.live();
        Path former = NewData.sibling(live, suffix);
        if (Files.exists(live)) {
            lines.add(line("keep", live, former));
        }
        for (Path link : NewData.links(live)) {
            Path place = NewData.target(link);
            Path aside = NewData.sibling(place, suffix);
            for (Path part :
                    link.endsWith(NewData.WAL) && Files.exists(place) ? List.of(place) : NewData.ownPart(live, place)) {
                lines.add(line("keep", part, aside.resolve(place.relativize(part))));
            }
            lines.add(line("link", former.resolve(live.relativize(link)), aside));
        }
        if (withNewData && data.isLaterVersion()) {
            // After an upgrade, the former directory shares its files with the new one, so it must never be started.
            lines.add(line("move", former.resolve("global/pg_control"), former.resolve("global/pg_control.old")));
        }
        if (withNewData) {
            keepOwnFiles(former, lines);
            for (Path link : NewData.links(data.directory())) {
                Path next = NewData.target(link);
                Path place = next.resolveSibling(next.getFileName().toString().replace(NewData.SUFFIX, ""));
                for (Path part : link.endsWith(NewData.WAL) ? List.of(next) : NewData.list(next)) {
                    lines.add(line("move", part, place.resolve(next.relativize(part))));
                }
                lines.add(line("link", link, place));
                lines.add(line("remove", next, next));
            }
            lines.add(line("move", data.directory(), live));
        }
        return lines;
    }

    private static List<String> line(String verb, Path from, Path to) {
        return List.of(verb, from.toString(), to.toString());
    }

    static void apply(String verb, Path from, Path to) throws IOException {
        if (Files.notExists(from, LinkOption.NOFOLLOW_LINKS) || verb.equals("keep") && Files.exists(to)) {
            return;
        }
        switch (verb) {
            case "remove" -> Files.delete(from);
            case "link" -> {
                Path draft = NewData.sibling(from, ".new");
                Files.deleteIfExists(draft);
                AtomicFiles.rename(Files.createSymbolicLink(draft, to), from);
            }
            default -> {
                if (Files.notExists(to.getParent())) {
                    AtomicFiles.createPrivateDirectory(to.getParent());
                }
                AtomicFiles.rename(from, to);
            }
        }
        AtomicFiles.sync(from.getParent());
    }

    /** Returns the directories of former generations that still exist. */
    List<Path> formerData() throws IOException {
        Set<Path> found = new LinkedHashSet<>();
        for (Path journal : NewData.list(journals)) {
            if (journal.toString().endsWith(".json")) {
                Stream.of(JSON.readValue(journal.toFile(), String[][].class))
                        .map(line -> Path.of(line[2]))
                        .filter(path -> path.getFileName().toString().contains(FORMER) && Files.exists(path))
                        .forEach(found::add);
            }
        }
        // An operator may have gone back to one of them.
        found.remove(data.live());
        for (Path link : NewData.links(data.live())) {
            found.remove(NewData.target(link));
        }
        return List.copyOf(found);
    }
}
