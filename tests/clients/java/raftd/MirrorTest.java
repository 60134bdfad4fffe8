package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.WAIT_LIMIT;
import static raftd.Checks.assertRejected;
import static raftd.Checks.await;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The local copy of a prefix, which shows only states that the cluster has had. */
final class MirrorTest extends ClientTestCase {
    @Test
    void mirrorIsLoadedWhenItIsReturnedAndItsReadsSendNothing() {
        direct.put("other", 1);
        direct.put("p/null", null);
        long modified = direct.put("p/b", 2);
        Mirror mirror = db.mirror("p/");
        rig.forgetRequests();
        assertTrue(mirror.isConnected());
        assertEquals(Optional.of(2L), mirror.get("p/b", Long.class));
        assertEquals(Optional.of(new Entry("p/b", Json.parse("2"), modified)), mirror.entry("p/b"));
        assertEquals(Optional.empty(), mirror.entry("other"));
        assertEquals(Optional.empty(), mirror.get("p/null", Long.class));
        assertEquals("p/b=2 p/null=null", format(mirror.list()));
        assertRejected("wrong_type", () -> mirror.get("p/b", String.class));
        assertEquals(List.of(), rig.requests(""));
    }

    @Test
    void mirrorFollowsChangesButAnEarlierListDoesNot() {
        direct.put("b", 2);
        Mirror mirror = db.mirror("");
        List<Entry> earlier = mirror.list();
        direct.put("a", 1);
        awaitContents("a=1 b=2", mirror);
        direct.delete("b");
        awaitContents("a=1", mirror);
        assertEquals("b=2", format(earlier));
    }

    /** {@code String.compareTo} would put the surrogates of the emoji before U+FF5E. */
    @Test
    void keysHaveTheOrderOfTheCluster() {
        List<String> keys = List.of("A", "a", "aa", "é", "\uff5e", "😀", "😀a");
        keys.forEach(key -> direct.put(key, 1));
        List<Entry> entries = db.mirror("").list();
        assertEquals(keys, entries.stream().map(Entry::key).toList());
        assertEquals(db.list(""), entries);
    }

    @Test
    void awaitChangeMissesNoChangeSinceItsVersion() {
        Mirror mirror = db.mirror("p/");
        long version = mirror.version();
        direct.put("other", 1);
        assertFalse(mirror.awaitChange(version, Duration.ZERO));
        assertFalse(mirror.awaitChange(version, BRIEF));

        Background<Boolean> waiting =
                Background.start(() -> mirror.awaitChange(version, ChronoUnit.FOREVER.getDuration()));
        waiting.awaitParked();
        direct.put("p/a", 1);
        assertTrue(waiting.get());
        assertTrue(mirror.awaitChange(version, Duration.ZERO));
        assertFalse(mirror.awaitChange(mirror.version(), Duration.ZERO));
    }

    @Test
    void mirrorNeverShowsHalfATransaction() {
        int rounds = 200;
        direct.propose(transaction(List.of(setCommand("a", 0), setCommand("b", 0))));
        Mirror mirror = direct.mirror("");
        Background<Void> writer = Background.run(() -> {
            for (int i = 1; i <= rounds; i++) {
                direct.propose(transaction(List.of(setCommand("a", i), setCommand("b", i))));
            }
        });
        while (true) {
            long version = mirror.version();
            List<Entry> entries = mirror.list();
            assertEquals(entries.get(0).value(), entries.get(1).value());
            if (entries.get(0).value().decode(Integer.class) == rounds) {
                break;
            }
            assertTrue(mirror.awaitChange(version, WAIT_LIMIT));
        }
        writer.get();
    }

    @Test
    void afterItsEndReadsThrowTheReasonRatherThanReturningOldData() {
        direct.put("k", 1);
        Mirror mirror = db.mirror("");
        long version = mirror.version();
        Background<Boolean> waiting = Background.start(() -> mirror.awaitChange(version, WAIT_LIMIT));
        waiting.awaitParked();
        mirror.close();
        mirror.close();
        assertFalse(mirror.isConnected());
        assertRejected("closed", waiting::get);
        assertRejected("closed", () -> mirror.get("k", Long.class));
        assertRejected("closed", () -> mirror.entry("k"));
        assertRejected("closed", mirror::list);
        await("the connection to close", () -> rig.connections() == 0);
    }
}
