package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static raftd.Checks.await;
import static raftd.Option.ttl;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;

/** The client as a part of a process: its exit, its global settings, and its pauses. */
final class ProcessTest extends ClientTestCase {
    /** Starts all kinds of background work, and returns without closing anything. */
    static final class Forgetful {
        private Forgetful() {}

        public static void main(String[] args) {
            RaftdClient client = RaftdClient.builder().build();
            client.mirror("");
            client.watch("k").iterator().next();
            client.lock("lock");
            client.elect("lock");
            client.register("registered", 1);
            System.out.println(client.add("n", 1));
        }
    }

    /** Occupies the common pool, and then needs a timer, a mirror and the signal of a lock. */
    static final class BusyPool {
        private BusyPool() {}

        public static void main(String[] args) {
            Semaphore never = new Semaphore(0);
            for (int i = 0; i < ForkJoinPool.getCommonPoolParallelism(); i++) {
                ForkJoinPool.commonPool().execute(never::acquireUninterruptibly);
            }
            try (RaftdClient client = RaftdClient.builder().build()) {
                Mirror mirror = client.mirror("n");
                long version = mirror.version();
                System.out.println(client.add("n", 1));
                System.out.println(mirror.awaitChange(version, Duration.ofMinutes(1)));
                Semaphore lost = new Semaphore(0);
                client.lock("lock", ttl(Duration.ofSeconds(3))).lost().thenRun(lost::release);
                client.delete("lock");
                lost.acquireUninterruptibly();
            }
        }
    }

    /** Holds a lock, and reports its state at once and at the end of the input. */
    static final class Holder {
        private Holder() {}

        public static void main(String[] args) throws IOException {
            HeldLock lock = RaftdClient.builder().build().lock("lock", ttl(Duration.ofSeconds(4)));
            System.out.println(lock.isHeld());
            System.in.readAllBytes();
            System.out.println(lock.isHeld());
        }
    }

    private Map<String, String> environment() {
        return Map.of("RAFTD_URLS", rig.proxied().get(0) + "," + rig.urls().get(0));
    }

    @Test
    void openClientDoesNotKeepTheJvmAlive() throws IOException {
        assertEquals(List.of("1"), ChildJvm.run(Forgetful.class, environment()));
    }

    @Test
    void proxySettingsOfTheJvmAreIgnored() throws IOException {
        MockNode proxy = closeAfterTest(new MockNode(socket -> { }));
        int port = URI.create(proxy.url()).getPort();
        ChildJvm.run(Forgetful.class, environment(),
                "-Dhttp.proxyHost=127.0.0.1", "-Dhttp.proxyPort=" + port, "-Dhttp.nonProxyHosts=",
                "-DsocksProxyHost=127.0.0.1", "-DsocksProxyPort=" + port, "-DsocksNonProxyHosts=");
        assertEquals(0, proxy.connections());
    }

    @Test
    void nothingWaitsForTheCommonPool() throws IOException {
        rig.inject(Fault.staySilent().matching("\"add\""));
        // With fewer than two threads in the pool, CompletableFuture would not use it.
        String poolSize = "-Djava.util.concurrent.ForkJoinPool.common.parallelism=2";
        assertEquals(List.of("1", "true"), ChildJvm.run(BusyPool.class, environment(), poolSize));
    }

    @Test
    void thawedProcessSeesAtOnceThatItsLockHasExpired() throws IOException {
        ChildJvm holder = closeAfterTest(new ChildJvm(Holder.class, environment()));
        assertEquals("true", holder.readLine());
        holder.signal("STOP");
        await("the lock to expire", () -> stored("lock") == null);
        holder.closeInput();
        holder.signal("CONT");
        assertEquals("false", holder.readLine());
    }
}
