package org.pgregent.launcher.notify;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.LoggerFactory;

/**
 * Tests sd_notify against a real Unix datagram socket. Java cannot open one, so a Python script listens and prints each
 * message with its sender's pid.
 */
@Timeout(120)
class ServiceManagerTest {

    private static final String LISTENER = """
        import socket, struct, sys
        s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        s.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        s.bind(sys.argv[1].replace('@', '\\0', 1))
        print('open', flush=True)
        for _ in range(int(sys.argv[2])):
            data, more, _, _ = s.recvmsg(4096, 1024)
            pid = struct.unpack('3i', more[0][2])[0]
            print(pid, data.decode().replace('\\n', ' '), flush=True)
        """;

    @TempDir
    private Path directory;

    private List<String> receive(String address, int messages, Runnable work) throws Exception {
        Process python = new ProcessBuilder("python3", "-c", LISTENER, address, Integer.toString(messages))
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        try (BufferedReader out =
                new BufferedReader(new InputStreamReader(python.getInputStream(), StandardCharsets.UTF_8))) {
            assertThat(out.readLine()).isEqualTo("open");
            work.run();
            List<String> lines = new ArrayList<>();
            for (int i = 0; i < messages; i++) {
                lines.add(out.readLine());
            }
            return lines;
        } finally {
            python.destroyForcibly();
        }
    }

    @Test
    void notificationsArriveInOrderFromThisProcess() throws Exception {
        String me = ProcessHandle.current().pid() + " ";
        for (String address : List.of(directory.resolve("notify").toString(), "@pgregent-" + me.strip())) {
            List<String> lines = receive(address, 5, () -> {
                try (ServiceManager manager = ServiceManager.of(Map.of("NOTIFY_SOCKET", address))) {
                    manager.ready();
                    manager.reloading();
                    manager.ready();
                    manager.stopping();
                    // After STOPPING=1, this ready() call must not send another READY=1 to systemd.
                    manager.ready();
                }
                // This fifth message arrives next only if the last call sent nothing.
                try (ServiceManager another = ServiceManager.of(Map.of("NOTIFY_SOCKET", address))) {
                    another.stopping();
                }
            });
            assertThat(lines.get(0)).isEqualTo(me + "READY=1");
            assertThat(lines.get(1)).matches(me + "RELOADING=1 MONOTONIC_USEC=\\d+");
            assertThat(lines.get(2)).isEqualTo(me + "READY=1");
            assertThat(lines.subList(3, 5)).containsOnly(me + "STOPPING=1");
        }
    }

    @Test
    void aMissingServiceManagerIsOnlyLogged() {
        Logger logger = (Logger) LoggerFactory.getLogger(ServiceManager.class);
        ListAppender<ILoggingEvent> appender = new ListAppender<>();
        appender.start();
        logger.addAppender(appender);
        String gone = directory.resolve("gone").toString();
        try (ServiceManager manager = ServiceManager.of(Map.of("NOTIFY_SOCKET", gone))) {
            manager.ready();
        } finally {
            logger.detachAppender(appender);
        }
        assertThat(appender.list).singleElement().satisfies(event -> assertThat(event.getFormattedMessage())
                .startsWith("Could not send READY=1 to the service manager")
                .contains(gone));
    }
}
