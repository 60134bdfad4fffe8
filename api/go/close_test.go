package raftd

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"
)

// clientGoroutine matches the stack of a goroutine that a client has started,
// by itself or through a package.
var clientGoroutine = regexp.MustCompile(`created by (net|crypto/|context|time|raftd\.(\(\*[A-Zp]|startHold))`)

func sockets() map[string]bool {
	found := make(map[string]bool)
	paths, _ := filepath.Glob("/proc/self/fd/*")
	for _, path := range paths {
		if target, _ := os.Readlink(path); strings.HasPrefix(target, "socket:") {
			found[target] = true
		}
	}
	return found
}

// awaitNoLeak waits until the clients have no goroutine, and the process no new
// socket. Its test must not be parallel.
func awaitNoLeak(t *testing.T, before map[string]bool) {
	t.Helper()
	const limit = connectTimeout / 2 // Later, a timeout could hide a leak.
	awaitWithin(t, limit, "the sockets to close", func() bool {
		for socket := range sockets() {
			if !before[socket] {
				return false
			}
		}
		return true
	})
	stacks := make([]byte, 1<<22)
	awaitWithin(t, limit, "the goroutines to end", func() bool {
		return !clientGoroutine.Match(stacks[:runtime.Stack(stacks, true)])
	})
}

func TestCloseEndsEverything(t *testing.T) {
	for _, secure := range []bool{false, true} {
		r := startRig(t, object{"count": 1, "tls": secure})
		config := Config{URLs: r.URLs}
		if secure {
			config.TLS = r.trust()
		}
		before := sockets()
		db := connect(t, config)
		startMany(t, 10, func() error { return errorOf(db.Add(ctx, "n", 1)) })()
		keys, query, m := watchKey(t, db, "k"), watchQuery(t, db, getOf("k")), startMirror(t, db, "")
		keys.expect(resetEvent)
		query.expect(absent)
		registration := register(t, db, "registered", 1, longTTL)
		h := holdLock(t, ctx, db, "l", WithTTL(longTTL))
		waiter := start(func() error { return db.Lock(ctx, "l", mustNotRun) })

		startMany(t, 2, db.Close)()
		for _, err := range []error{
			receive(t, keys.result), receive(t, query.result), receive(t, waiter), errorOf(m.List()),
			errorOf(db.Put(ctx, "k", 1)), errorOf(db.Mirror(ctx, "")), errorOf(db.Register(ctx, "k", 1)),
			errorOf(Update(ctx, db, "k", increment)), db.Watch(ctx, "k", ignore[Event]), db.Lock(ctx, "k", mustNotRun),
		} {
			wantError(t, err, "closed", ErrClosed)
		}
		other := connect(t, config)
		equal(t, "registration", get(t, other, "registered"), absent)
		check(t, registration.Close())
		equal(t, "context of the work", h.held.Err(), context.Canceled)
		equal(t, "the lock is held until its work returns", get(t, other, "l") != absent, true)
		equal(t, "error of the lock", h.release(), context.Canceled)
		equal(t, "lock", get(t, other, "l"), absent)
		wantError(t, db.Lock(ctx, "k", mustNotRun), "closed", ErrClosed)
		other.Close()
		awaitNoLeak(t, before)
	}
}

func TestCloseEndsCallsInProgress(t *testing.T) {
	before := sockets()
	r, db, _ := startNode(t)
	r.fault(staySilent, always)
	write := start(func() error { return errorOf(db.Put(ctx, "write", 1)) })
	read := start(func() error { return errorOf(db.Get(ctx, "read", nil)) })
	loading := start(func() error { return errorOf(db.Mirror(ctx, "loading")) })
	for _, key := range []string{"write", "read", "loading"} {
		r.awaitRequests(key, 1)
	}
	db.Close()
	wantError(t, receive(t, write), "closed", ErrUnknownOutcome)
	wantError(t, receive(t, read), "closed", ErrClosed)
	wantError(t, receive(t, loading), "closed", ErrClosed)
	awaitNoLeak(t, before)
}

func TestCloseEndsAHandshake(t *testing.T) {
	listener, url := listen(t)
	db := connect(t, Config{URLs: []string{strings.Replace(url, "http", "https", 1)}})
	result := start(func() error { return errorOf(db.Put(ctx, "k", 1)) })
	accept(t, listener)
	db.Close()
	wantError(t, receive(t, result), "closed", ErrClosed)
	awaitNoLeak(t, sockets()) // The handshake has a goroutine while its socket is open.
}

func TestFunctionsCanUseAndCloseTheClient(t *testing.T) {
	t.Parallel()
	r, db, direct := startNode(t)
	wantError(t, db.Watch(ctx, "k", func(Event) error {
		add(t, db, "n")
		return db.Close()
	}), "closed", ErrClosed)

	db = connect(t, Config{URLs: r.URLs})
	check(t, db.Lock(ctx, "l", func(context.Context, uint64) error { return db.Close() }, WithTTL(longTTL)))
	equal(t, "lock", get(t, direct, "l"), absent)
}

func TestCancellationAtAnyMomentLeavesNoKey(t *testing.T) {
	before := sockets()
	_, _, db := startNode(t)
	for delay, acquired := time.Duration(0), 0; acquired < 10; delay += delay/20 + time.Microsecond {
		canceled, cancel := context.WithCancel(ctx)
		timer := time.AfterFunc(delay, cancel)
		if err := db.Lock(canceled, "l", doNothing, WithTTL(longTTL)); err == nil {
			acquired++
		} else {
			wantError(t, err, "canceled", ErrRejected, context.Canceled)
		}
		timer.Stop()
		cancel()
		equal(t, "lock", get(t, db, "l"), absent)
	}
	db.Close()
	awaitNoLeak(t, before)
}
