package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The threads and sockets that the process has gained since this object was created. Its test must run alone. */
final class Leaks {
    /** Shorter than the time for which a client keeps an idle connection, whose end would hide a leak. */
    static final Duration LIMIT = Duration.ofSeconds(15);

    /** The threads that JUnit and the JDK start on demand: for timeouts, child processes and virtual threads. */
    private static final Pattern FOREIGN_THREAD =
            Pattern.compile("junit-.*|process reaper.*|ForkJoinPool.*|VirtualThread-.*|.*Poller|.*-Updater");

    private final Set<Object> before;

    Leaks() throws IOException {
        SocketChannel.open().close(); // With its first channel, the JDK opens a socket that it keeps.
        before = listThreadsAndSockets();
    }

    void awaitNone() {
        try {
            Checks.awaitWithin(LIMIT, "threads and sockets to end", () -> list().isEmpty());
        } catch (AssertionError e) {
            assertEquals(Set.of(), list(), e.getMessage());
        }
    }

    Set<Object> list() {
        Set<Object> gained = listThreadsAndSockets();
        gained.removeAll(before);
        return gained;
    }

    private static Set<Object> listThreadsAndSockets() {
        Set<Object> found = new HashSet<>();
        for (Thread thread : Thread.getAllStackTraces().keySet()) {
            if (!FOREIGN_THREAD.matcher(thread.getName()).matches()) {
                found.add(thread);
            }
        }
        try (Stream<Path> descriptors = Files.list(Path.of("/proc/self/fd"))) {
            descriptors.map(Leaks::readTarget).filter(target -> target.startsWith("socket:")).forEach(found::add);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return found;
    }

    private static String readTarget(Path descriptor) {
        try {
            return Files.readSymbolicLink(descriptor).toString();
        } catch (IOException e) {
            return "closed";
        }
    }
}
