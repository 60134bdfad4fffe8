package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The limit of large writes. The other clients are tested with the same rows. */
class WindowTest {
    private static final int BURST = 20;
    private static final Duration TIMEOUT = Duration.ofMinutes(10);

    private long nowNanos = Duration.ofHours(1).toNanos();
    private final Window window = new Window(() -> nowNanos);
    private final List<Window.Place> places = new ArrayList<>();

    /** Each group of attempts is COUNT:MILLISECONDS:RESULT. Eight writes fill the initial limit. */
    @ParameterizedTest
    @CsvSource({
        "20, 0:0:ok, 8",
        "20, 8:10:ok, 16",
        "20, 8:990:ok, 16",
        "8, 8:10:ok, 8",
        "20, 8:10:failed, 8",
        "20, 8:1000:ok, 6",
        "20, 8:1500:ok, 4",
        "20, 8:10:ok 8:3000:ok, 10",
        "20, 3:2000:failed, 5",
        "4, 1:2000:failed, 3",
        "20, 20:2000:failed, 1",
        "20, 20:2000:failed 2:10:ok, 2",
        // All writes begin once no attempt has been prompt for a sixth of their timeout.
        "20, 1:90000:failed, 7",
        "20, 1:101000:failed, 20",
        "20, 1:51000:ok 1:50000:failed, 20",
        "20, 1:101000:failed 1:10:failed, 20",
        "20, 1:101000:failed 1:10:ok 1:90000:failed, 7",
    })
    void limitFollowsTheAttempts(int writes, String attempts, int admitted) {
        fill(writes);
        for (String group : attempts.split(" ")) {
            String[] parts = group.split(":");
            Duration duration = Duration.ofMillis(Long.parseLong(parts[1]));
            nowNanos += duration.toNanos();
            for (int i = 0; i < Integer.parseInt(parts[0]); i++) {
                places.get(0).recordAttempt(duration, parts[2].equals("ok"));
            }
        }
        fill(BURST);
        assertEquals(admitted, places.stream().filter(WindowTest::isAdmitted).count());
    }

    @Test
    void burstAfterPauseHasTheInitialLimit() {
        Window.Place place = window.join(Window.INITIAL_LIMIT, TIMEOUT);
        place.recordAttempt(Duration.ofSeconds(2), false);
        place.leave();
        fill(BURST);
        assertEquals(8, places.stream().filter(WindowTest::isAdmitted).count());
    }

    @Test
    void oldestWriteBeginsWhateverItsSize() {
        Window.Place first = window.join(2 * Window.INITIAL_LIMIT, TIMEOUT);
        Window.Place second = window.join(2 * Window.INITIAL_LIMIT, TIMEOUT);
        assertTrue(isAdmitted(first));
        assertFalse(isAdmitted(second));
        first.leave();
        assertTrue(isAdmitted(second));
    }

    private void fill(int count) {
        while (places.size() < count) {
            places.add(window.join(Window.INITIAL_LIMIT / 8, TIMEOUT));
        }
    }

    private static boolean isAdmitted(Window.Place place) {
        return place.await(new Scope(), Duration.ZERO);
    }
}
