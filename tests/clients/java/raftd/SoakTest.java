package raftd;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.IntConsumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/**
 * Many threads on one client, with interrupts and beside a model, while a leader is killed and another is frozen.
 * With {@code SOAK_SECONDS}, each test goes on for so long with random faults, which {@code SOAK_SEED} chooses.
 */
@Isolated
final class SoakTest {
    private static final long SECONDS = readNumber("SOAK_SECONDS", 0);
    private static final long SEED = readNumber("SOAK_SEED", 1);

    /** The nodes that a random fault befalls, counted from the leader. The last choice costs the majority. */
    private static final List<List<Integer>> VICTIMS = List.of(List.of(0), List.of(0), List.of(1), List.of(1, 2));

    private final Random random = new Random(SEED);

    @Test
    void directly() throws IOException {
        try (Rig rig = new Rig(Map.of("count", 3))) {
            soak(rig, RaftdClient.builder().urls(String.join(",", rig.urls())));
        }
    }

    @Test
    void withTlsAndAToken() throws IOException {
        try (Rig rig = new Rig(Map.of("count", 3, "tls", true, "tokens", ClientTestCase.TOKENS))) {
            String urls = String.join(",", rig.urls());
            soak(rig, RaftdClient.builder().urls(urls).trust(rig.authority()).token(ClientTestCase.APP_TOKEN));
        }
    }

    @Test
    void behindNginx(@TempDir Path folder) throws IOException {
        try (Rig rig = new Rig(Map.of("count", 3)); Nginx nginx = new Nginx(rig, folder)) {
            soak(rig, RaftdClient.builder().urls(nginx.awaitUrl()));
        }
    }

    private void soak(Rig rig, RaftdClient.Builder builder) throws IOException {
        Leaks leaks = new Leaks();
        List<IntConsumer> faults = List.of(rig::kill, rig::freeze);
        try (Soak soak = new Soak(builder.timeout(Soak.PATIENT).build(), random)) {
            for (IntConsumer fault : faults) {
                soak.awaitProgressOfAll();
                int leader = rig.leader();
                fault.accept(leader);
                rig.awaitNewLeader(leader);
                soak.awaitProgress(List.of("add", "mark", "transfer"));
                rig.heal();
            }
            for (Instant end = Instant.now().plusSeconds(SECONDS); Instant.now().isBefore(end);) {
                soak.awaitProgressOfAll();
                injectAtRandom(rig, faults.get(random.nextInt(faults.size())));
            }
            soak.finish();
        } catch (RuntimeException | AssertionError e) {
            rig.printLogs();
            throw e;
        }
        leaks.awaitNone();
    }

    private void injectAtRandom(Rig rig, IntConsumer fault) {
        int leader = rig.leader();
        for (int offset : VICTIMS.get(random.nextInt(VICTIMS.size()))) {
            fault.accept((leader + offset) % 3);
        }
        Checks.sleep(Duration.ofMillis(random.nextInt(4000)));
        rig.heal();
        Checks.sleep(Duration.ofMillis(random.nextInt(2000)));
    }

    private static long readNumber(String variable, long fallback) {
        String text = System.getenv(variable);
        return text == null || text.isEmpty() ? fallback : Long.parseLong(text);
    }
}
