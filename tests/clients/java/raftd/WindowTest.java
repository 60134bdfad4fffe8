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

    private final Window window = new Window();
    private final List<Window.Place> places = new ArrayList<>();

    /** Each group of attempts is COUNT:MILLISECONDS:RESULT. Eight writes fill the initial limit. */
    @ParameterizedTest
    @CsvSource({
        "20, 0:0:ok, 8",
        "20, 8:10:ok, 16",
        "20, 1:400:ok 9:800:ok, 11",
        "8, 8:10:ok, 8",
        "20, 8:10:failed, 8",
        "20, 8:10:ok 8:2000:ok, 12",
        "20, 1:10:ok 8:2000:ok, 8",
        "20, 3:2000:failed, 5",
        "4, 1:2000:failed, 3",
        "20, 20:2000:failed, 1",
        "20, 20:2000:failed 2:10:ok, 2",
        "20, 20:2000:failed 9:1250:ok, 5",
        "20, 20:2000:failed 8:900:ok, 8",
        "20, 3:2000:failed 1:1900:ok 9:3000:ok, 5",
        // A trial goes on while writes wait and attempts get no slower.
        "20, 9:800:ok, 17",
        "8, 8:1200:ok, 8",
        "20, 4:1200:ok 4:1400:ok, 16",
        "20, 4:1200:ok 4:1600:ok, 10",
        "20, 1:1600:ok 3:1200:ok 4:1600:ok, 10",
        "20, 1:10:ok 0:5000:ok 4:1200:ok, 13",
        // After a failed trial, the limit falls back, and the next trial has to wait.
        "20, 8:1200:ok 16:2500:failed, 8",
        "20, 8:1200:ok 16:2500:failed 3:2500:failed, 5",
        "20, 8:1200:ok 16:2500:failed 8:1200:ok, 8",
        "20, 8:1200:ok 16:2500:failed 0:60000:ok 8:1200:ok, 16",
        "20, 8:10:ok 0:5000:ok 1:1000:ok 11:2000:ok 1:2500:failed, 11",
        // Responses take longer than a first attempt.
        "20, 20:2000:failed 1:2400:ok, 1",
        "20, 1:10:ok 20:2000:failed 1:2600:ok, 20",
        "20, 20:2500:failed 1:3000:ok 20:2500:failed, 20",
        "20, 20:2500:failed 1:3000:ok 20:5000:failed 1:3000:ok, 1",
    })
    void limitFollowsTheAttempts(int writes, String attempts, int admitted) {
        fill(writes);
        Duration ended = Duration.ZERO;
        for (String group : attempts.split(" ")) {
            String[] parts = group.split(":");
            Duration began = ended.plusMillis(1); // Each group begins just after the last has ended.
            ended = began.plusMillis(Long.parseLong(parts[1]));
            for (int i = 0; i < Integer.parseInt(parts[0]); i++) {
                places.get(0).recordAttempt(began.toNanos(), ended.toNanos(), parts[2].equals("ok"));
            }
        }
        fill(BURST);
        assertEquals(admitted, places.stream().filter(WindowTest::isAdmitted).count());
    }

    @Test
    void oldestWriteBeginsWhateverItsSize() {
        Window.Place first = window.join(2 * Window.INITIAL_LIMIT);
        Window.Place second = window.join(2 * Window.INITIAL_LIMIT);
        assertTrue(isAdmitted(first));
        assertFalse(isAdmitted(second));
        first.leave();
        assertTrue(isAdmitted(second));
    }

    private void fill(int count) {
        while (places.size() < count) {
            places.add(window.join(Window.INITIAL_LIMIT / 8));
        }
    }

    private static boolean isAdmitted(Window.Place place) {
        return place.await(new Scope(), Duration.ZERO);
    }
}
