package raftd;

import static raftd.Checks.await;
import static raftd.Fault.reject;
import static raftd.Option.ttl;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;

/** Errors in the client's own threads, as when another part of the application has filled the heap for a while. */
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
