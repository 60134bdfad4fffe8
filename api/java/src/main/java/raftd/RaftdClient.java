package raftd;

import static java.util.Objects.requireNonNull;
import static raftd.Option.Kind.CONDITION;
import static raftd.Option.Kind.DRY_RUN;
import static raftd.Option.Kind.EXCEPT;
import static raftd.Option.Kind.IDEMPOTENCY_KEY;
import static raftd.Option.Kind.STALE;
import static raftd.Option.Kind.TTL;

import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.UnaryOperator;
import javax.net.ssl.SSLContext;

/**
 * A client of one cluster. It is safe for concurrent use, so a program needs only one.
 *
 * <p>Each call blocks, and tries the nodes in turn until it succeeds or its timeout is over. A write is applied once,
 * however often the client sends it. Reads are linearizable, unless they are {@linkplain Option#stale stale}.
 *
 * <p>Values, commands and queries are JSON. The client itself maps {@code null}, {@link String}, {@link Boolean},
 * numbers, {@link List}, {@link Map} and {@link Json}. Any other type needs a {@link Codec}.
 *
 * <p>{@link #propose}, {@link #query} and {@link #watchQuery} work with any state machine. The other calls need the
 * default one, {@code hashmap}.
 */
public final class RaftdClient implements AutoCloseable {
    private final Transport transport;
    private final Turns lockTurns = new Turns(Acquisition.MAX_WAITERS);
    private final Turns updateTurns = new Turns(1);

    private RaftdClient(Transport transport) {
        this.transport = transport;
    }

    /**
     * Returns a builder, in which each setting has a default.
     *
     * @return a new builder
     */
    public static Builder builder() {
        return new Builder();
    }

    /**
     * Sends a command to the state machine, which applies it once.
     *
     * @param command the command
     * @param options {@link Option#idempotencyKey}
     * @return the result, and the command's log index
     */
    public Result propose(Object command, Option... options) {
        Options parsed = parse("propose", options, IDEMPOTENCY_KEY);
        return write(command, parsed).toResult();
    }

    /**
     * Sends a query to the state machine.
     *
     * @param query the query
     * @param options {@link Option#stale}
     * @return the result, and the log index that it reflects
     */
    public Result query(Object query, Option... options) {
        Options parsed = parse("query", options, STALE);
        return newCall(parsed).query(query, parsed.isStale()).toResult();
    }

    /**
     * Returns the value of a key.
     *
     * @param <T> the type of the value
     * @param key the key
     * @param type the class to decode the value as
     * @param options {@link Option#stale}
     * @return the value; empty if the key is absent, or holds JSON's null, which {@link #entry} shows
     * @throws RejectedException with the code {@code wrong_type} if the value does not fit the class
     */
    public <T> Optional<T> get(String key, Class<T> type, Option... options) {
        JsonDecoder.requireDecodable(type, transport.codec());
        return Keys.decodeValue(read(key, parse("get", options, STALE)), type);
    }

    /**
     * Returns a key with its value and version.
     *
     * @param key the key
     * @param options {@link Option#stale}
     * @return the entry; empty if the key is absent
     */
    public Optional<Entry> entry(String key, Option... options) {
        return read(key, parse("entry", options, STALE)).map(Keys::detach);
    }

    /**
     * Returns the keys with a prefix. They are one state.
     *
     * @param prefix the prefix, which may be empty
     * @param options {@link Option#stale}
     * @return an unmodifiable list, ordered by the code points of the keys
     */
    public List<Entry> list(String prefix, Option... options) {
        Options parsed = parse("list", options, STALE);
        return Keys.list(newCall(parsed), Arguments.checkPrefix(prefix), parsed.isStale());
    }

    /**
     * Stores a value. Without a time to live, the key becomes permanent.
     *
     * @param key the key
     * @param value the value
     * @param options {@link Option#idempotencyKey}, {@link Option#ifModified}, {@link Option#ifAbsent} and
     *     {@link Option#ttl}
     * @return the key's new version
     * @throws ConflictException if the condition does not hold
     * @throws ResultOmittedException if the cluster no longer knows whether the condition held; read the key to see
     */
    public long put(String key, Object value, Option... options) {
        Options parsed = parse("put", options, IDEMPOTENCY_KEY, CONDITION, TTL);
        Map<String, Object> command = Operations.set(Arguments.checkKey(key), value, parsed.ttl());
        return parsed.requiredVersion() == null ? write(command, parsed).index() : writeIf(key, command, parsed);
    }

    /**
     * Deletes a key.
     *
     * @param key the key
     * @param options {@link Option#idempotencyKey}, {@link Option#ifModified} and {@link Option#ifAbsent}
     * @return whether the key existed
     * @throws ConflictException if the condition does not hold
     */
    public boolean delete(String key, Option... options) {
        Options parsed = parse("delete", options, IDEMPOTENCY_KEY, CONDITION);
        Map<String, Object> command = Operations.delete(Arguments.checkKey(key));
        if (parsed.requiredVersion() == null) {
            return Keys.requireFlag(write(command, parsed), "deleted");
        }
        writeIf(key, command, parsed);
        return parsed.requiredVersion() != 0;
    }

    /**
     * Atomically deletes the keys with a prefix.
     *
     * @param prefix the prefix, which must not be empty
     * @param options {@link Option#idempotencyKey}
     * @return the number of deleted keys
     */
    public long deletePrefix(String prefix, Option... options) {
        Options parsed = parse("deletePrefix", options, IDEMPOTENCY_KEY);
        Arguments.check(!Arguments.checkPrefix(prefix).isEmpty(), "the empty prefix would delete all keys");
        return Keys.requireNumber(write(Operations.deletePrefix(prefix), parsed), "deleted");
    }

    /**
     * Lets a key expire after a time from now. It does not change the key's version.
     *
     * @param key the key
     * @param ttl the time to live, at least 1 ms
     * @param options {@link Option#idempotencyKey}
     * @return whether the key exists
     */
    public boolean touch(String key, Duration ttl, Option... options) {
        Options parsed = parse("touch", options, IDEMPOTENCY_KEY);
        Map<String, Object> command = Operations.touch(Arguments.checkKey(key), Arguments.checkTtl(ttl));
        return Keys.requireFlag(write(command, parsed), "found");
    }

    /**
     * Adds to a counter. An absent key counts as 0.
     *
     * @param key the key
     * @param by the amount, which may be negative
     * @param options {@link Option#idempotencyKey}, and {@link Option#ttl}, which applies only if the key has none yet
     * @return the sum
     */
    public long add(String key, long by, Option... options) {
        Options parsed = parse("add", options, IDEMPOTENCY_KEY, TTL);
        return Keys.requireNumber(write(Operations.add(Arguments.checkKey(key), by, parsed.ttl()), parsed), "value");
    }

    /**
     * Atomically changes the value of a key, as {@link #update(String, Class, Object, UnaryOperator, Option...)} does
     * without options. In Kotlin, this form takes a trailing lambda.
     *
     * @param <T> the type of the value
     * @param key the key
     * @param type the class to decode the value as
     * @param initial the argument of {@code change} if the key is absent
     * @param change returns the new value
     * @return the value that was stored
     */
    public <T> T update(String key, Class<T> type, T initial, UnaryOperator<T> change) {
        return update(key, type, initial, change, new Option[0]);
    }

    /**
     * Atomically changes the value of a key. If the type cannot hold the old value, as when a record lacks one of its
     * members, it throws {@link RejectedException}. A {@link Map} holds any object.
     *
     * <p>If another write comes in between, it calls {@code change} again, so that should have no side effects. Each
     * try gets a new copy of the value, which it may modify. If {@code change} throws, nothing is written, and the
     * exception passes unchanged. After an {@link UnknownOutcomeException}, an update cannot be repeated safely.
     *
     * @param <T> the type of the value
     * @param key the key
     * @param type the class to decode the value as
     * @param initial the argument of {@code change} if the key is absent
     * @param change returns the new value
     * @param options {@link Option#ttl}, which a key that expires requires
     * @return the value that was stored
     * @throws ConflictException if other writes keep coming in between until the timeout, which the last try may exceed
     *     by a few seconds
     */
    public <T> T update(String key, Class<T> type, T initial, UnaryOperator<T> change, Option... options) {
        return new Update<>(transport, key, type, initial, change, parse("update", options, TTL)).run(updateTurns);
    }

    /**
     * Returns all recorded changes of a key.
     *
     * @param key the key
     * @param options {@link Option#stale}
     * @return the history
     */
    public History history(String key, Option... options) {
        Options parsed = parse("history", options, STALE);
        return Histories.read(newCall(parsed), Operations.history("key", Arguments.checkKey(key)), parsed.isStale());
    }

    /**
     * Returns all recorded changes of the keys with a prefix, also of those that are deleted by now.
     *
     * @param prefix the prefix, which may be empty
     * @param options {@link Option#stale}
     * @return the history
     */
    public History historyPrefix(String prefix, Option... options) {
        Options parsed = parse("historyPrefix", options, STALE);
        Map<String, Object> query = Operations.history("prefix", Arguments.checkPrefix(prefix));
        return Histories.read(newCall(parsed), query, parsed.isStale());
    }

    /**
     * Atomically undoes the recorded changes of a key from a log index on.
     *
     * @param key the key
     * @param beforeIndex the first index to undo, as in {@link Change#index}
     * @param options {@link Option#dryRun} and {@link Option#idempotencyKey}
     * @return the keys that it has changed and skipped
     * @throws RejectedException if the history does not reach back that far
     */
    public Reverted revert(String key, long beforeIndex, Option... options) {
        return proposeRevert(key, Operations.before(Arguments.checkIndex(beforeIndex)), options);
    }

    /**
     * Atomically undoes the recorded changes of a key from a time on.
     *
     * @param key the key
     * @param before the first time to undo
     * @param options {@link Option#dryRun} and {@link Option#idempotencyKey}
     * @return the keys that it has changed and skipped
     * @throws RejectedException if the history does not reach back that far
     */
    public Reverted revert(String key, Instant before, Option... options) {
        return proposeRevert(key, Operations.before(Arguments.checkTime(before)), options);
    }

    /**
     * Atomically undoes the recorded changes of the keys with a prefix from a log index on.
     *
     * @param prefix the prefix, which must not be empty
     * @param beforeIndex the first index to undo, as in {@link Change#index}
     * @param options {@link Option#except}, {@link Option#dryRun} and {@link Option#idempotencyKey}
     * @return the keys that it has changed and skipped
     * @throws RejectedException if the history does not reach back that far
     */
    public Reverted revertPrefix(String prefix, long beforeIndex, Option... options) {
        return proposeRevertPrefix(prefix, Operations.before(Arguments.checkIndex(beforeIndex)), options);
    }

    /**
     * Atomically undoes the recorded changes of the keys with a prefix from a time on.
     *
     * @param prefix the prefix, which must not be empty
     * @param before the first time to undo
     * @param options {@link Option#except}, {@link Option#dryRun} and {@link Option#idempotencyKey}
     * @return the keys that it has changed and skipped
     * @throws RejectedException if the history does not reach back that far
     */
    public Reverted revertPrefix(String prefix, Instant before, Option... options) {
        return proposeRevertPrefix(prefix, Operations.before(Arguments.checkTime(before)), options);
    }

    /**
     * Returns a watch of one key.
     *
     * @param key the key
     * @return the watch, which the caller must close
     */
    public Watch<Event> watch(String key) {
        return new Watch<>(transport, new KeyTopic(Arguments.checkKey(key), false));
    }

    /**
     * Returns a watch of the keys with a prefix.
     *
     * @param prefix the prefix, which may be empty
     * @return the watch, which the caller must close
     */
    public Watch<Event> watchPrefix(String prefix) {
        return new Watch<>(transport, new KeyTopic(Arguments.checkPrefix(prefix), true));
    }

    /**
     * Returns a watch of a query's result. It may skip results, but never delivers an older one.
     *
     * @param query the query
     * @return the watch, which the caller must close
     */
    public Watch<Result> watchQuery(Object query) {
        return new Watch<>(transport, new QueryTopic(JsonWriter.encode(query, transport.codec())));
    }

    /**
     * Loads the keys with a prefix, within the client's timeout, and follows them from then on.
     *
     * @param prefix the prefix, which may be empty
     * @return the mirror, which runs until it or the client is closed
     */
    public Mirror mirror(String prefix) {
        return mirror(prefix, new Option[0]);
    }

    /**
     * Returns a {@linkplain #mirror(String) mirror}. The options apply only to the loading.
     *
     * @param prefix the prefix, which may be empty
     * @param options {@link Option#stale}, with which the loading needs no majority
     * @return the mirror, which runs until it or the client is closed
     */
    public Mirror mirror(String prefix, Option... options) {
        return Mirror.load(transport, Arguments.checkPrefix(prefix), parse("mirror", options, STALE));
    }

    /**
     * Waits for a lock for as long as it has other holders. The timeout limits only each request. The lock excludes
     * those of the other clients and of raftctl. Waiters get it in order of arrival. It is not reentrant.
     *
     * @param name a key, which nothing else may write
     * @param options {@link Option#ttl}, by default 10 s
     * @return the lock, which the caller must close
     * @throws RejectedException after any failure; the caller then holds no lock, but after an outage its key may
     *     remain until it expires
     */
    public HeldLock lock(String name, Option... options) {
        return acquire(name, Durations.FOREVER, parse("lock", options, TTL)).orElseThrow();
    }

    /**
     * Waits for a lock, as {@link #lock} does, but only for a limited time.
     *
     * @param name a key, which nothing else may write
     * @param wait how long to wait for other holders; zero tries once
     * @param options {@link Option#ttl}, by default 10 s
     * @return the lock, which the caller must close; empty if it still has another holder
     * @throws RejectedException after any failure; the caller then holds no lock, but after an outage its key may
     *     remain until it expires
     */
    public Optional<HeldLock> tryLock(String name, Duration wait, Option... options) {
        return acquire(name, Arguments.checkWait(wait), parse("tryLock", options, TTL));
    }

    /**
     * Competes for a lock in the background, and returns at once.
     *
     * @param name the name of the lock
     * @param options {@link Option#ttl}, by default 10 s
     * @return the election, which runs until it or the client is closed
     */
    public Election elect(String name, Option... options) {
        return Election.start(transport, lockTurns, name, parse("elect", options, TTL));
    }

    /**
     * Stores a key, and renews it in the background. After any exception, it is safe to call this again.
     *
     * @param key the key
     * @param value the value
     * @param options {@link Option#ttl}, by default 10 s
     * @return the registration, which runs until it or the client is closed
     */
    public Registration register(String key, Object value, Option... options) {
        return Registration.start(transport, new Lease(transport, key, value, parse("register", options, TTL)));
    }

    /**
     * Ends the client's calls, watches and mirrors with the code {@code closed}. Signals the loss of its locks,
     * releases them, and deletes the keys of its registrations. Then closes its connections, and waits for its threads.
     *
     * <p>It may be called again, and does all this even if the thread is interrupted. During an outage, it waits up to
     * the time to live of a lock or registration.
     */
    @Override
    public void close() {
        transport.close();
    }

    private Options parse(String call, Option[] options, Option.Kind... allowed) {
        return new Options(call, transport.timeout(), options, allowed);
    }

    private Call newCall(Options options) {
        return new Call(transport, transport.scope(), options.timeout());
    }

    private Optional<Entry> read(String key, Options options) {
        return Keys.read(newCall(options), Arguments.checkKey(key), options.isStale()).map(Keys.Found::entry);
    }

    private Call.Response write(Object command, Options options) {
        return newCall(options).propose(command, options.chooseIdempotencyKey());
    }

    private long writeIf(String key, Map<String, Object> command, Options options) {
        long version = options.requiredVersion();
        return Keys.proposeIf(newCall(options), command, version, options.chooseIdempotencyKey())
                .orElseThrow(() -> Keys.conflict(key, version));
    }

    private Reverted proposeRevert(String key, Map<String, Long> before, Option[] options) {
        Options parsed = parse("revert", options, DRY_RUN, IDEMPOTENCY_KEY);
        Object command = Operations.revert("key", Arguments.checkKey(key), before, List.of(), parsed.isDryRun());
        return Histories.parseReverted(write(command, parsed));
    }

    private Reverted proposeRevertPrefix(String prefix, Map<String, Long> before, Option[] options) {
        Options parsed = parse("revertPrefix", options, EXCEPT, DRY_RUN, IDEMPOTENCY_KEY);
        Arguments.check(!Arguments.checkPrefix(prefix).isEmpty(), "the empty prefix would revert all keys");
        Object command = Operations.revert("prefix", prefix, before, parsed.exceptKeys(), parsed.isDryRun());
        return Histories.parseReverted(write(command, parsed));
    }

    private Optional<HeldLock> acquire(String name, Duration wait, Options options) {
        Acquisition acquisition = new Acquisition(transport, transport.scope(), name, wait, options);
        OutageLog log = new OutageLog("the wait for the lock " + JsonWriter.quote(name), options.timeout());
        return acquisition.run(lockTurns, log);
    }

    /** The settings of a client. It is not safe for concurrent use. */
    public static final class Builder {
        private String urls; // Null for the default.
        private String token = "";
        private Path authorities;
        private SSLContext sslContext;
        private Duration timeout = Settings.DEFAULT_TIMEOUT;
        private Codec codec;

        private Builder() {}

        /**
         * Sets the nodes, or a load balancer. The default is the environment variable {@code RAFTD_URLS}, or else the
         * ports 8001 to 8003 of 127.0.0.1.
         *
         * @param urls the URLs; each argument may list several, separated by commas or spaces
         * @return this builder
         */
        public Builder urls(String... urls) {
            this.urls = urls.length == 0 ? null : String.join(",", List.of(urls));
            return this;
        }

        /**
         * Sets the token that authenticates the client. The default is the environment variable {@code RAFTD_TOKEN}.
         *
         * @param token the token; the empty string means the default
         * @return this builder
         */
        public Builder token(String token) {
            this.token = requireNonNull(token, "token");
            return this;
        }

        /**
         * Trusts only the certificate authorities in a file. By default, the client trusts those of the JDK, and those
         * in the file that the environment variable {@code RAFTD_TLS_CA} names. This replaces {@link #sslContext}.
         *
         * @param pem a file in the PEM format, which {@link #build} reads
         * @return this builder
         */
        public Builder trust(Path pem) {
            authorities = requireNonNull(pem, "pem");
            sslContext = null;
            return this;
        }

        /**
         * Sets the context for TLS, for example one with a client certificate. The client always checks the host name.
         * This replaces {@link #trust}.
         *
         * @param context an initialized context
         * @return this builder
         */
        public Builder sslContext(SSLContext context) {
            try {
                requireNonNull(context, "context").getSocketFactory();
            } catch (IllegalStateException e) {
                throw new IllegalArgumentException("the SSLContext is not initialized", e);
            }
            sslContext = context;
            authorities = null;
            return this;
        }

        /**
         * Sets the limit of each call, with all its retries. The default is 30 s.
         *
         * @param timeout from 1 ms to 10 minutes
         * @return this builder
         */
        public Builder timeout(Duration timeout) {
            this.timeout = Arguments.checkTimeout(timeout);
            return this;
        }

        /**
         * Sets the codec for the types that the client does not map itself. By default there is none.
         *
         * @param codec a codec that is safe for concurrent use
         * @return this builder
         */
        public Builder codec(Codec codec) {
            this.codec = requireNonNull(codec, "codec");
            return this;
        }

        /**
         * Returns a client. It sends no request, so it succeeds even while the cluster is down.
         *
         * @return the client, which the caller must close
         * @throws IllegalArgumentException if a URL, the token, the authorities or the JVM's keystore is invalid
         */
        public RaftdClient build() {
            Settings settings = new Settings(System.getenv());
            List<NodeUrl> nodes = settings.resolveUrls(urls);
            TrustedAuthorities tls;
            if (authorities != null) {
                tls = TrustedAuthorities.ofFile(authorities);
            } else if (sslContext != null) {
                tls = new TrustedAuthorities(sslContext, "the option sslContext");
            } else {
                tls = settings.resolveTls(nodes);
            }
            return new RaftdClient(new Transport(nodes, settings.resolveToken(token), tls, codec, timeout));
        }
    }
}
