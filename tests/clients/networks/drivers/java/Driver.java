import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import raftd.HeldLock;
import raftd.Json;
import raftd.Mirror;
import raftd.Option;
import raftd.RaftdClient;
import raftd.RejectedException;

/** The driver of the client for Java. */
final class Driver {
    private static volatile Mirror mirror;

    private Driver() {}

    public static void main(String[] args) {
        RaftdClient db = RaftdClient.builder().timeout(parseMillis(args[0])).build();
        System.out.println("ready");
        new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines().forEach(line -> {
            String[] words = line.split(" ", 4);
            new Thread(() -> {
                String outcome = runCall(db, words[1], parseMillis(words[2]), words[3]);
                System.out.println(words[0] + " " + outcome);
            }).start();
        });
    }

    private static String runCall(RaftdClient db, String verb, Duration duration, String argument) {
        try {
            switch (verb) {
                case "lock" -> db.lock(argument, Option.ttl(duration)).close();
                case "hold" -> {
                    try (HeldLock lock = db.lock(argument, Option.ttl(duration))) {
                        lock.lost().toCompletableFuture().join();
                    }
                }
                case "mirror" -> mirror = argument.equals("stale")
                        ? db.mirror("", Option.stale(), Option.timeout(duration))
                        : db.mirror("", Option.timeout(duration));
                case "peek" -> {
                    return "ok " + mirror.isConnected() + " " + mirror.get(argument, Integer.class).orElseThrow();
                }
                case "propose" -> db.propose(Json.parse(argument), Option.timeout(duration));
                default -> db.query(Json.parse(argument), Option.timeout(duration));
            }
            return "ok";
        } catch (RejectedException e) {
            return "rejected " + e;
        } catch (RuntimeException e) {
            return "failed " + e;
        }
    }

    private static Duration parseMillis(String text) {
        return Duration.ofMillis(Long.parseLong(text));
    }
}
