package raftd;

import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;

/**
 * The identity and progress of the cluster at a client's URLs, as far as the client has seen them. After a restore from
 * a backup, another cluster responds there, and the client replaces this object.
 */
final class ClusterView {
    private final AtomicReference<String> id = new AtomicReference<>();
    private final AtomicLong index = new AtomicLong();

    /** Returns the cluster's ID, or null before the first response. */
    String id() {
        return id.get();
    }

    /** Keeps the first ID that a node sends. */
    void recordId(String received) {
        if (id.get() == null && !received.isEmpty() && Request.fitsHeader(received)) {
            id.compareAndSet(null, received);
        }
    }

    /** Returns the highest log index seen. */
    long index() {
        return index.get();
    }

    void recordIndex(long seen) {
        index.accumulateAndGet(seen, Math::max);
    }
}
