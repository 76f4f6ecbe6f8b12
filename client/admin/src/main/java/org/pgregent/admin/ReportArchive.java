package org.pgregent.admin;

import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.ReportPart;
import org.pgregent.admin.model.ReportWritten;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.Endpoints.MemberRef;
import org.pgregent.host.AtomicFiles;

/** The members' parts of a bug report. */
record ReportArchive(List<ReportPart> parts, List<Problem> omissions) {
    static ReportArchive collect(Agents agents) throws AdminException, InterruptedException {
        ReportPart first = agents.send(Endpoints.REPORT, Call.of(new MemberRef(Optional.empty())));
        List<ReportPart> parts = new ArrayList<>(List.of(first));
        List<Problem> omissions = new ArrayList<>();
        for (String member : first.members().stream()
                .filter(name -> !name.equals(first.member()))
                .toList()) {
            try {
                parts.add(agents.send(Endpoints.REPORT, Call.of(new MemberRef(Optional.of(member)))));
            } catch (AdminException e) {
                omissions.add(e.problem());
            }
        }
        return new ReportArchive(parts, omissions);
    }

    ReportWritten writeTo(Path file) throws IOException {
        try (ZipOutputStream zip = new ZipOutputStream(Channels.newOutputStream(create(file)))) {
            for (ReportPart part : parts) {
                for (Map.Entry<String, String> each : part.files().entrySet()) {
                    add(zip, fileName(part.member()) + "/" + fileName(each.getKey()), each.getValue());
                }
            }
            if (!omissions.isEmpty()) {
                add(
                        zip,
                        "missing.txt",
                        omissions.stream()
                                .map(problem -> problem.message() + "\n")
                                .collect(Collectors.joining()));
            }
        }
        return new ReportWritten(parts.stream().map(ReportPart::member).sorted().toList(), omissions);
    }

    private static FileChannel create(Path file) throws IOException {
        Set<StandardOpenOption> options = Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE);
        if (!file.getFileSystem().supportedFileAttributeViews().contains("posix")) {
            return FileChannel.open(file, options);
        }
        return FileChannel.open(file, options, PosixFilePermissions.asFileAttribute(AtomicFiles.PRIVATE_FILE));
    }

    /** The names come from other machines, and must not lead out of the directory in which the archive is unpacked. */
    private static String fileName(String name) {
        return name.replaceAll("^\\.|[^\\p{L}\\p{N}_.-]", "_");
    }

    private static void add(ZipOutputStream zip, String name, String content) throws IOException {
        zip.putNextEntry(new ZipEntry("pgregent-report/" + name));
        zip.write(content.getBytes(StandardCharsets.UTF_8));
    }
}
