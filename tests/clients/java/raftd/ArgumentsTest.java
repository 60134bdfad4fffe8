package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static raftd.Checks.WAIT_LIMIT;
import static raftd.Option.idempotencyKey;
import static raftd.Option.ifAbsent;
import static raftd.Option.ifModified;
import static raftd.Option.stale;
import static raftd.Option.timeout;
import static raftd.Option.ttl;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Wrong arguments, which must fail before anything is sent. */
final class ArgumentsTest extends ClientTestCase {
    private static final String HALF_A_PAIR = "a" + "😀".charAt(0);

    private static final Map<String, Option> OPTIONS = Map.of("ttl", LONG_TTL, "ifAbsent", ifAbsent(),
            "ifModified", ifModified(0), "key", idempotencyKey("unused"), "stale", stale());

    private void assertInvalid(Object what, Executable... calls) {
        for (int i = 0; i < calls.length; i++) {
            assertThrows(IllegalArgumentException.class, calls[i], "call " + i + " with " + what);
        }
        assertEquals(List.of(), rig.requests(""), () -> "requests with " + what);
    }

    @Test
    void keyMustBeTextWithoutNulAndNotEmpty() {
        for (String key : List.of("", "a\0", HALF_A_PAIR, "😀".substring(1))) {
            assertInvalid(key,
                    () -> db.get(key, Long.class),
                    () -> db.entry(key),
                    () -> db.put(key, 1),
                    () -> db.delete(key),
                    () -> db.deletePrefix(key),
                    () -> db.touch(key, WAIT_LIMIT),
                    () -> db.add(key, 1),
                    () -> increment(db, key),
                    () -> db.watch(key),
                    () -> db.lock(key),
                    () -> db.tryLock(key, Duration.ZERO),
                    () -> db.elect(key),
                    () -> db.register(key, 1),
                    () -> direct.mirror("").entry(key));
        }
    }

    @Test
    void prefixMustBeTextWithoutNul() {
        for (String prefix : List.of("a\0", HALF_A_PAIR)) {
            assertInvalid(prefix, () -> db.list(prefix), () -> db.watchPrefix(prefix), () -> db.mirror(prefix));
        }
    }

    @Test
    void valueMustBeJson() {
        List<Object> cycle = new ArrayList<>();
        cycle.add(cycle);
        List<Object> values = List.of(Double.NaN, Float.NEGATIVE_INFINITY, List.of(Double.POSITIVE_INFINITY),
                HALF_A_PAIR, List.of(HALF_A_PAIR), Map.of(HALF_A_PAIR, 1), Optional.of(1), Optional.empty(),
                new byte[1], Instant.EPOCH, Map.of("a", Instant.EPOCH), cycle);
        for (Object value : values) {
            assertInvalidValue(db, value, "value " + values.indexOf(value));
        }
    }

    @Test
    void codecDoesNotMakeBytesOrAnOptionalAValue() {
        RaftdClient client = connect(builder(rig.proxied()).codec(Codec.of(value -> "1", (json, type) -> 1)));
        for (Object value : List.of(new byte[1], Optional.of(1), Double.NaN)) {
            assertInvalidValue(client, value, value);
        }
    }

    @Test
    void textOfACodecCannotAddMembersToTheCommand() {
        Codec codec = Codec.of(value -> "1,\"key\":\"other\"", (json, type) -> null);
        assertInvalidValue(connect(builder(rig.proxied()).codec(codec)), Instant.EPOCH, "invalid JSON");
    }

    private void assertInvalidValue(RaftdClient client, Object value, Object what) {
        assertInvalid(what,
                () -> client.put("k", value),
                () -> client.propose(value),
                () -> client.query(value),
                () -> client.watchQuery(value),
                () -> client.register("k", value),
                () -> client.update("k", Object.class, value, old -> 1));
    }

    @Test
    void typeThatNeedsAnAbsentCodecFailsEvenWhileTheKeyIsAbsent() {
        assertInvalid(Instant.class,
                () -> db.get("k", Instant.class),
                () -> db.update("k", Instant.class, null, old -> old),
                () -> direct.mirror("").get("k", Instant.class));
    }

    @Test
    void ttlIsAtLeastAMillisecond() {
        for (Duration ttl : List.of(Duration.ZERO, Duration.ofNanos(999_999), Duration.ofSeconds(-1))) {
            assertInvalid(ttl, () -> db.put("k", 1, ttl(ttl)), () -> db.touch("k", ttl));
        }
    }

    @Test
    void ttlThatIsRenewedIsAtLeastASecond() {
        Option ttl = ttl(Duration.ofMillis(999));
        assertInvalid(ttl,
                () -> db.lock("k", ttl),
                () -> db.tryLock("k", Duration.ZERO, ttl),
                () -> db.elect("k", ttl),
                () -> db.register("k", 1, ttl));
    }

    @Test
    void timeoutIsAtMostTenMinutesBecauseIdempotencyKeysExpire() {
        for (Duration timeout : List.of(Duration.ZERO, Duration.ofSeconds(-1), Duration.ofSeconds(601),
                Duration.ofSeconds(Long.MAX_VALUE))) {
            assertInvalid(timeout,
                    () -> db.put("k", 1, timeout(timeout)),
                    () -> builder(rig.proxied()).timeout(timeout).build());
        }
        db.put("k", 1, timeout(Duration.ofMinutes(10)));
    }

    @Test
    void waitAndVersionMustNotBeNegative() {
        assertInvalid(-1, () -> db.tryLock("k", Duration.ofMillis(-1)), () -> db.put("k", 1, ifModified(-1)));
    }

    @Test
    void idempotencyKeyMustFitIntoAHeader() {
        for (String key : List.of("", " ", "a\r\nb: c", "é")) {
            assertInvalid(key, () -> db.put("k", 1, idempotencyKey(key)));
        }
    }

    @Test
    void eachCallTakesOnlyItsOptions() {
        assertTakesOnly(option -> db.propose(setCommand("k", 1), option), "key");
        assertTakesOnly(option -> db.query(getQuery("k"), option), "stale");
        assertTakesOnly(option -> db.get("k", Long.class, option), "stale");
        assertTakesOnly(option -> db.entry("k", option), "stale");
        assertTakesOnly(option -> db.list("k", option), "stale");
        assertTakesOnly(option -> db.put("k", 1, option), "key", "ifAbsent", "ifModified", "ttl");
        assertTakesOnly(option -> db.delete("k", option), "key", "ifAbsent", "ifModified");
        assertTakesOnly(option -> db.deletePrefix("k", option), "key");
        assertTakesOnly(option -> db.touch("k", WAIT_LIMIT, option), "key");
        assertTakesOnly(option -> db.add("k", 1, option), "key", "ttl");
        assertTakesOnly(option -> increment(db, "k", option), "ttl");
        assertTakesOnly(option -> db.lock("lock", option), "ttl");
        assertTakesOnly(option -> db.tryLock("try", Duration.ZERO, option), "ttl");
        assertTakesOnly(option -> db.register("registered", 1, option), "ttl");
        assertTakesOnly(option -> db.elect("election", option).close(), "ttl");
    }

    /** Checks that a call rejects all options but the named ones and {@code timeout}. */
    private void assertTakesOnly(Consumer<Option> call, String... names) {
        rig.forgetRequests();
        OPTIONS.forEach((name, option) -> {
            if (!Set.of(names).contains(name)) {
                assertInvalid(name, () -> call.accept(option));
            }
        });
        call.accept(timeout(WAIT_LIMIT));
    }
}
