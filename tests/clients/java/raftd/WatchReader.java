package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static raftd.Checks.await;

import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/** A loop over a watch in another thread, so that a missing event fails a test rather than blocking it. */
final class WatchReader<T> {
    static final Event RESET = new Event.Reset();

    private final Queue<T> items = new ConcurrentLinkedQueue<>();
    private final Background<Void> loop;

    WatchReader(Watch<T> watch) {
        loop = Background.run(() -> watch.forEach(items::add));
    }

    static Event putEvent(String key, String json, long modified) {
        return new Event.Put(new Entry(key, Json.parse(json), modified));
    }

    T next() {
        await("an event", () -> !items.isEmpty() || loop.isDone());
        if (items.isEmpty()) {
            loop.get();
        }
        T item = items.poll();
        assertNotNull(item, "the watch has ended");
        return item;
    }

    /** Checks the events up to the next {@code Synced} that follows any, and returns the index of that. */
    long expect(Event... expected) {
        List<T> events = new ArrayList<>();
        while (true) {
            T event = next();
            if (!(event instanceof Event.Synced synced)) {
                events.add(event);
            } else if (!events.isEmpty()) {
                assertEquals(List.of(expected), events);
                return synced.index();
            }
        }
    }

    /** Checks the next result of the query {@code get}, and returns its index. Null stands for an absent key. */
    long expectValue(String json) {
        Result result = (Result) next();
        String expected = json == null ? "{\"found\":false}" : "{\"found\":true,\"value\":" + json + "}";
        assertEquals(expected, result.value().text());
        return result.index();
    }

    /** Waits for the end of the loop, and throws its exception, if any. */
    void join() {
        loop.get();
    }
}
