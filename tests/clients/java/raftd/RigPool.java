package raftd;

import java.io.IOException;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ExtensionContext.Store.CloseableResource;

/** The clusters of a run. Each serves one test at a time, and is kept because a start costs more than most tests. */
final class RigPool implements CloseableResource {
    /** JUnit adds threads while tests wait, so its parallelism does not limit the number of clusters. */
    private final Semaphore loans = new Semaphore(8, true);

    private final Map<Map<String, Object>, Queue<Rig>> idle = new ConcurrentHashMap<>();

    /** Returns a cluster with these options, which belongs to a test until its end. */
    static Rig borrow(ExtensionContext test, Map<String, Object> options) throws IOException, InterruptedException {
        RigPool pool = test.getRoot().getStore(Namespace.GLOBAL).getOrComputeIfAbsent(RigPool.class);
        pool.loans.acquire();
        atEnd(test, pool.loans::release);
        Queue<Rig> rigs = pool.idle.computeIfAbsent(options, unused -> new ConcurrentLinkedQueue<>());
        Rig kept = rigs.poll();
        Rig rig = kept == null ? new Rig(options) : kept;
        atEnd(test, () -> {
            if (test.getExecutionException().isEmpty()) {
                rigs.add(rig);
            } else {
                rig.printLogs();
                rig.close();
            }
        });
        return rig;
    }

    /** The actions run in reverse order, after the test's {@code AfterEach} methods. */
    private static void atEnd(ExtensionContext test, CloseableResource action) {
        test.getStore(Namespace.GLOBAL).put(action, action);
    }

    @Override
    public void close() throws IOException {
        for (Queue<Rig> rigs : idle.values()) {
            for (Rig rig : rigs) {
                rig.close();
            }
        }
    }
}
