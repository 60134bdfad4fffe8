package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.fail;
import static raftd.Checks.assertRejected;
import static raftd.Checks.await;
import static raftd.Fault.reject;
import static raftd.Option.ttl;

import java.time.Duration;
import java.util.Iterator;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;

/** Errors in the client's lasting work, as when another part of the application has filled the heap for a while. */
final class BackgroundErrorsTest extends ClientTestCase {
    private static final Logger LOGGER = Logger.getLogger("raftd");

    /** Throws an error in the thread that logs the next message about a key. Returns whether that has happened. */
    private AtomicBoolean failNextMessage(String key) {
        AtomicBoolean hasFailed = new AtomicBoolean();
        Handler handler = new Handler() {
            @Override
            public void publish(LogRecord message) {
                if (message.getMessage().contains(key) && hasFailed.compareAndSet(false, true)) {
                    throw new OutOfMemoryError("simulated by a test");
                }
            }

            @Override
            public void flush() {}

            @Override
            public void close() {}
        };
        LOGGER.addHandler(handler);
        closeAfterTest(() -> LOGGER.removeHandler(handler));
        return hasFailed;
    }

    @Test
    void electionCompetesAgain() {
        AtomicBoolean hasFailed = failNextMessage("failing-election");
        rig.inject(reject(401, "unauthorized"));
        Election election = db.elect("failing-election", LONG_TTL);
        await("the error", hasFailed::get);
        await("the election", election::isLeader);
    }

    /** The message about the recovery comes while the watch reads {@code Synced}, so the error costs that event. */
    @Test
    void watchEndsRatherThanSkippingAnEvent() {
        AtomicInteger warnings = countWarnings("failing-watch");
        Watch<Event> watch = connect(builder(rig.proxied()).timeout(ONE_ATTEMPT)).watch("failing-watch");
        Iterator<Event> events = watch.iterator();
        assertEquals(new Event.Reset(), events.next());
        assertInstanceOf(Event.Synced.class, events.next());
        Background<Error> read = Background.start(() -> {
            try {
                return fail("the watch has delivered " + events.next());
            } catch (OutOfMemoryError e) { // JUnit's assertThrows does not catch it.
                return e;
            }
        });
        rig.inject(reject(429, "overloaded").always());
        rig.disconnect();
        await("the warning", () -> warnings.get() > 0);
        failNextMessage("\"failing-watch\" works again");
        rig.clearFaults();
        Error error = read.get();
        direct.put("failing-watch", 1);
        assertEquals(error, assertRejected("closed", events::hasNext).getCause());
        assertFalse(watch.isConnected());
    }

    @Test
    void registrationCreatesItsKeyAgain() {
        AtomicBoolean hasFailed = failNextMessage("failing-registration");
        db.register("failing-registration", 1, ttl(Duration.ofSeconds(2)));
        rig.inject(reject(401, "unauthorized").always());
        await("the error", hasFailed::get);
        await("the key to expire", () -> stored("failing-registration") == null);
        rig.clearFaults();
        await("the key", () -> stored("failing-registration") != null);
    }
}
