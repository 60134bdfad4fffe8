import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;
import raftd.Entry;
import raftd.Event;
import raftd.HeldLock;
import raftd.Json;
import raftd.Mirror;
import raftd.Option;
import raftd.RaftdClient;
import raftd.RaftdException;
import raftd.Result;
import raftd.UnknownOutcomeException;
import raftd.Watch;

/** The driver of the client for Java. An instance is one call, whose results are JSON once they are text. */
final class Driver {
    private static final Map<Json, Object> OPENED = new ConcurrentHashMap<>();
    private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);

    private final Json request;
    private final Json id;
    private final String verb;

    private Driver(Json request) {
        this.request = request;
        id = request.get("id").orElseThrow();
        verb = text("call").orElseThrow();
    }

    public static void main(String[] args) {
        Executor threads = Executors.newCachedThreadPool();
        new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines()
                .forEach(line -> threads.execute(new Driver(Json.parse(line))::serve));
        System.exit(0);
    }

    private void serve() {
        try {
            send("result", run(request.get("on").map(OPENED::get).orElse(null)));
        } catch (LockedException e) {
            send("error", "{\"kind\":\"Conflict\",\"code\":\"locked\",\"message\":\"tryLock is empty\"}");
        } catch (Exception e) {
            String more = e instanceof RaftdException r
                    ? ",\"code\":" + quote(r.code()) + ",\"status\":" + r.status()
                    : "";
            send("error", "{\"kind\":" + quote(e.getClass().getSimpleName().replace("Exception", ""))
                    + (e instanceof UnknownOutcomeException u ? ",\"key\":" + quote(u.idempotencyKey()) : "")
                    + ",\"message\":" + quote(String.valueOf(e.getMessage())) + more + "}");
        }
    }

    private Object run(Object target) throws Exception {
        switch (verb) {
            case "connect" -> {
                List<?> urls = request.get("urls").orElseThrow().decode(List.class);
                RaftdClient.Builder builder = RaftdClient.builder().urls(urls.toArray(String[]::new));
                text("token").ifPresent(builder::token);
                duration("timeout_ms").ifPresent(builder::timeout);
                open(builder.build());
            }
            case "resume" -> ((Semaphore) target).release();
            case "lost" -> ((HeldLock) target).lost().toCompletableFuture().join();
            case "close" -> ((AutoCloseable) target).close();
            default -> {
                return target instanceof RaftdClient db ? callClient(db) : inspect(target);
            }
        }
        return null;
    }

    private Object inspect(Object target) {
        return switch (verb) {
            case "held" -> ((HeldLock) target).isHeld();
            case "connected" -> target instanceof Mirror m ? m.isConnected() : ((Watch<?>) target).isConnected();
            case "peek" -> ((Mirror) target).list().stream()
                    .map(entry -> quote(entry.key()) + ":" + entry.value())
                    .collect(joining(",", "{", "}"));
            default -> throw new IllegalArgumentException("unknown call " + verb);
        };
    }

    private Object callClient(RaftdClient db) throws LockedException {
        String key = text("key").orElse(null);
        Json value = request.get("value").orElse(null);
        Option[] options = Stream.of(duration("timeout_ms").map(Option::timeout), duration("ttl_ms").map(Option::ttl),
                text("idempotency_key").map(Option::idempotencyKey), flag("stale").map(x -> Option.stale()),
                flag("if_absent").map(x -> Option.ifAbsent())).flatMap(Optional::stream).toArray(Option[]::new);
        return switch (verb) {
            case "propose" -> describe(db.propose(value, options));
            case "query" -> describe(db.query(value, options));
            case "get" -> db.entry(key, options).map(Entry::value).orElse(null);
            case "put" -> db.put(key, value, options);
            case "delete" -> db.delete(key, options);
            case "add" -> db.add(key, 1, options);
            case "update" -> db.update(key, Long.class, 0L, this::increment, options);
            case "lock" -> {
                Optional<Duration> wait = duration("wait_ms");
                HeldLock lock = wait.isEmpty()
                        ? db.lock(key, options)
                        : db.tryLock(key, wait.get(), options).orElseThrow(LockedException::new);
                open(lock);
                yield lock.fence();
            }
            case "register" -> open(db.register(key, value, options));
            case "mirror" -> open(db.mirror(key, options));
            case "watch" -> follow(db.watch(key));
            case "watch_prefix" -> follow(db.watchPrefix(key));
            case "watch_query" -> follow(db.watchQuery(value));
            default -> throw new IllegalArgumentException("unknown call " + verb);
        };
    }

    private Long increment(Long old) {
        if (flag("gated").isPresent()) {
            Semaphore gate = new Semaphore(0);
            open(gate);
            send("event", old);
            gate.acquireUninterruptibly();
        }
        return old + 1;
    }

    private Object follow(Watch<?> watch) {
        open(watch);
        watch.forEach(item -> send("event", describe(item)));
        return null;
    }

    private static String describe(Object item) {
        if (item instanceof Result result) {
            return "{\"index\":" + result.index() + ",\"result\":" + result.value() + "}";
        }
        if (item instanceof Event.Put put) {
            Entry entry = put.entry();
            return "[\"put\"," + quote(entry.key()) + "," + entry.value() + "," + entry.modified() + "]";
        }
        if (item instanceof Event.Delete delete) {
            return "[\"delete\"," + quote(delete.key()) + "]";
        }
        return item instanceof Event.Synced synced ? "[\"synced\"," + synced.index() + "]" : "[\"reset\"]";
    }

    private Object open(Object handle) {
        OPENED.put(id, handle);
        return null;
    }

    private Optional<String> text(String name) {
        return request.get(name).map(member -> member.decode(String.class));
    }

    private Optional<Boolean> flag(String name) {
        return request.get(name).map(member -> member.decode(Boolean.class)).filter(isSet -> isSet);
    }

    private Optional<Duration> duration(String name) {
        return request.get(name).map(member -> Duration.ofMillis(member.decode(Long.class)));
    }

    private void send(String name, Object value) {
        OUT.println("{\"id\":" + id + ",\"" + name + "\":" + value + "}");
    }

    private static String quote(String text) {
        return text.chars()
                .mapToObj(c -> "\\u" + HexFormat.of().toHexDigits((char) c))
                .collect(joining("", "\"", "\""));
    }

    /** Stands for the empty result of tryLock, where the other clients have an error. */
    private static final class LockedException extends Exception {
        private static final long serialVersionUID = 1;
    }
}
