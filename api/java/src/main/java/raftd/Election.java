package raftd;

import java.time.Duration;
import java.util.OptionalLong;

/**
 * Competes for a lock in the background, and again a second after any loss or error. It is safe for concurrent use.
 *
 * <pre>{@code
 * Election election = db.elect("locks/billing");
 * scheduler.scheduleWithFixedDelay(() -> {
 *     try {
 *         election.fence().ifPresent(billing::run);
 *     } catch (RuntimeException e) { // It would end the schedule, while this process stays the leader.
 *         logger.log(Level.WARNING, "billing has failed", e);
 *     }
 * }, 0, 1, SECONDS);
 * }</pre>
 *
 * <p>Leadership can end at any time, so the advice for a {@link HeldLock} applies. An election does not make a job run
 * once for each tick of a schedule: around a change of the leader, a tick may run twice or not at all.
 */
public final class Election implements AutoCloseable {
    private static final Duration PAUSE = Duration.ofSeconds(1);

    private final Transport transport;
    private final Turns turns;
    private final String name;
    private final Options options;
    private final Scope scope;
    private final OutageLog log;
    private Thread thread;
    private volatile HeldLock lock; // Null before the first term.

    private Election(Transport transport, Turns turns, String name, Options options) {
        this.transport = transport;
        this.turns = turns;
        this.name = name;
        this.options = options;
        scope = transport.scope().newChild();
        log = new OutageLog("the election " + JsonWriter.quote(name), Duration.ZERO);
    }

    static Election start(Transport transport, Turns turns, String name, Options options) {
        Lease.chooseTtl(options); // Rejects a wrong one in the caller's thread.
        Election election = new Election(transport, turns, Arguments.checkKey(name), options);
        election.thread = transport.tasks().run(
                () -> transport.tasks().startWithRestarts("election", election.scope, election::compete));
        return election;
    }

    /**
     * Returns the fencing token of the present term.
     *
     * @return the {@linkplain HeldLock#fence fence} of the lock; empty unless this process is the leader
     */
    public OptionalLong fence() {
        HeldLock current = lock;
        return current != null && current.isHeld() ? OptionalLong.of(current.fence()) : OptionalLong.empty();
    }

    /**
     * Returns whether this process is the leader.
     *
     * @return true while it {@linkplain HeldLock#isHeld holds} the lock
     */
    public boolean isLeader() {
        return fence().isPresent();
    }

    /** Leaves the election, and releases the lock if this process is the leader. It may be called again. */
    @Override
    public void close() {
        scope.cancel();
        Threads.joinUninterruptibly(thread);
    }

    private void compete() {
        while (!scope.shouldStop()) {
            Acquisition acquisition = new Acquisition(transport, scope, name, Durations.FOREVER, options);
            try (HeldLock held = acquisition.run(turns, log).orElseThrow()) {
                lock = held;
                log.recordSuccess();
                held.awaitEnd();
            } catch (RaftdException e) {
                if (!scope.isCanceled()) {
                    log.recordFailure(e.getMessage());
                }
            }
            scope.sleep(PAUSE);
        }
    }
}
