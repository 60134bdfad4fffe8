import static java.util.Map.entry;

import java.io.IOException;
import java.math.BigDecimal;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import raftd.Entry;
import raftd.HeldLock;
import raftd.RaftdClient;

/** The peer in Java; ../../java_peers_test.py describes its commands. */
final class Peer {
    private static final String TEXT = "\"\\/<&>\b\n\0\u007f é \u2028 \uffff 😀";

    private Peer() {}

    public static void main(String[] args) throws IOException {
        try (RaftdClient db = RaftdClient.builder().build()) {
            switch (args[0]) {
                case "lock" -> holdLock(db, args[1]);
                case "write" -> listSamples().forEach((key, value) -> db.put(args[1] + key, value));
                case "check" -> checkSamples(db, args[1]);
                default -> throw new IllegalArgumentException(args[0]);
            }
        }
    }

    private static void holdLock(RaftdClient db, String name) throws IOException {
        Optional<HeldLock> acquired = db.tryLock(name, Duration.ZERO);
        if (acquired.isEmpty()) {
            System.exit(4);
        }
        try (HeldLock lock = acquired.get()) {
            System.out.println(lock.fence());
            System.in.readAllBytes();
        }
    }

    private static Map<String, Object> listSamples() {
        Map<String, Object> samples = new HashMap<>(Map.ofEntries(
                entry("text", TEXT),
                entry("text like JSON", "{\"a\":1}"),
                entry("empty", List.of("", List.of(), Map.of())),
                entry("integers", List.of(0L, -1L, (1L << 53) + 1, Long.MIN_VALUE, Long.MAX_VALUE)),
                entry("fractions", List.of(new BigDecimal("0.1"), new BigDecimal("-1234.5"))),
                entry("nested", Map.of(TEXT, Arrays.asList(true, false, null), "b", Map.of("c", 1L))),
                entry("../a//b?c=%20+é😀", 1L)));
        samples.put("null", null);
        return samples;
    }

    private static void checkSamples(RaftdClient db, String prefix) {
        Map<String, Object> found = new HashMap<>();
        for (Entry entry : db.list(prefix)) {
            found.put(entry.key().substring(prefix.length()), entry.value().decode(Object.class));
        }
        if (!found.equals(listSamples())) {
            throw new AssertionError(prefix + " has " + found);
        }
    }
}
