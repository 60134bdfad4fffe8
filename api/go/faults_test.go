package raftd

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A workload counts in three ways, and records each result.
type workload struct {
	stopping atomic.Bool

	mu      sync.Mutex
	results map[string][]int // by key
	holder  context.Context  // the context of the lock's last work
	fence   uint64
}

func (w *workload) record(key string, result int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.results[key] = append(w.results[key], result)
}

func (w *workload) count(key string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.results[key])
}

// add has so little time that it often fails, and trusts its error: a rejected
// write that takes effect leaves a gap in the sums.
func (w *workload) add(db *Client) error {
	hasty, cancel := context.WithTimeout(ctx, jitter(100*time.Millisecond))
	defer cancel()
	sum, err := db.Add(hasty, "app/n/sum", 1)
	var e *Error
	switch {
	case errors.Is(err, ErrUnavailable):
		return nil
	case errors.Is(err, ErrUnknownOutcome) && errors.As(err, &e):
		sum, err = db.Add(ctx, "app/n/sum", 1, WithIdempotencyKey(e.IdempotencyKey))
	}
	w.record("app/n/sum", int(sum))
	return err
}

func (w *workload) update(db *Client) error {
	n, err := Update(ctx, db, "app/n/updated", increment)
	w.record("app/n/updated", n)
	return err
}

// guard increments a key that only the lock protects.
func (w *workload) guard(db *Client) error {
	return db.Lock(ctx, "app/lock", func(held context.Context, fence uint64) error {
		w.mu.Lock()
		overlaps := w.holder != nil && (w.holder.Err() == nil || w.fence >= fence)
		w.holder, w.fence = held, fence
		w.mu.Unlock()
		if overlaps {
			return errors.New("two holders overlap")
		}
		var n int
		if _, err := db.Get(held, "app/n/guarded", &n); err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
		w.record("app/n/guarded", n+1)
		return errorOf(db.Put(held, "app/n/guarded", n+1))
	}, WithTTL(waitLimit))
}

// repeat runs a job at a modest rate until the workload stops.
func (w *workload) repeat(t *testing.T, job func(*Client) error, db *Client) {
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for ; !w.stopping.Load(); <-ticker.C {
		if err := job(db); err != nil {
			t.Error(err)
			return
		}
	}
}

// testFaults runs the workload with a client at each node. Each fault begins at
// the leader, and lasts until the workload has made progress.
func testFaults(t *testing.T, r *rig, config Config, faults ...func(leader int)) {
	w := &workload{results: make(map[string][]int)}
	keys := []string{"app/n/guarded", "app/n/sum", "app/n/updated"}
	var workers sync.WaitGroup
	stop := func() {
		w.stopping.Store(true)
		workers.Wait()
	}
	defer stop()
	var mirrors []*Mirror
	var db *Client
	for node := range config.URLs {
		db = connect(t, Config{startingAt(config.URLs, node), config.Token, config.TLS, 2 * waitLimit})
		mirrors = append(mirrors, startMirror(t, db, "app/n/"))
		for _, job := range []func(*Client) error{w.add, w.update, w.guard} {
			workers.Add(1)
			go func(job func(*Client) error, db *Client) {
				defer workers.Done()
				w.repeat(t, job, db)
			}(job, db)
		}
	}
	awaitProgress := func() {
		for _, key := range keys {
			goal := w.count(key) + 10
			await(t, "progress of "+key, func() bool { return t.Failed() || w.count(key) >= goal })
		}
	}
	for _, fault := range faults {
		awaitProgress()
		fault(r.leader())
		awaitProgress()
		r.do("heal")
	}
	stop()

	var want string
	for _, key := range keys {
		sort.Ints(w.results[key])
		for i, result := range w.results[key] {
			equal(t, "result of "+key, result, i+1)
		}
		equal(t, key, get(t, db, key), fmt.Sprint(w.count(key)))
		want += fmt.Sprintf("%s=%d ", key, w.count(key))
	}
	for _, m := range mirrors {
		awaitContents(t, m, want)
	}
}

// depose returns a fault that befalls the leader, and lasts beyond an election.
func (r *rig) depose(fault string) func(leader int) {
	return func(leader int) {
		r.doAt(fault, leader)
		r.call("wait_new_leader", object{"old": leader}, nil)
	}
}

func TestCountsAreExactWhileLeadersFail(t *testing.T) {
	t.Parallel()
	r := startRig(t, object{"count": 3})
	loseResponses := func(int) {
		r.do("forget_requests")
		r.fault(matching("/v1/propose"), loseResponse, object{"times": 10})
		r.fault(matching("/v1/propose"), applyAndFail(504, "timeout"), object{"times": 10})
		r.do("disconnect")
		r.awaitRequests("/v1/propose", 60)
	}
	testFaults(t, r, Config{URLs: r.Proxied}, r.depose("kill"), r.depose("freeze"), r.depose("cut_off"), loseResponses)
}

func TestCountsAreExactWithTLSAndTokensThroughALostMajority(t *testing.T) {
	t.Parallel()
	r := startRig(t, object{"count": 3, "tls": true, "tokens": tokens})
	config := Config{URLs: r.URLs, Token: appToken, TLS: r.trust()}
	loseMajority := func(leader int) {
		r.doAt("kill", (leader+1)%3)
		r.doAt("kill", (leader+2)%3)
		probe := connect(t, Config{r.URLs[leader : leader+1], config.Token, config.TLS, 2 * time.Second})
		await(t, "the leader to resign", func() bool { return errors.Is(errorOf(probe.Put(ctx, "app/k", 1)), ErrUnavailable) })
		r.do("heal")
	}
	testFaults(t, r, config, r.depose("kill"), r.depose("freeze"), loseMajority)
}

func TestLocksSurviveAFrozenLeader(t *testing.T) {
	t.Parallel()
	r := startRig(t, object{"count": 3})
	var holders []*holder
	for node := range r.URLs {
		db := connect(t, Config{URLs: startingAt(r.URLs, node)})
		holders = append(holders, holdLock(t, ctx, db, fmt.Sprint("lock/", node)))
	}
	leader := r.leader()
	// This key outlasts locks that are not renewed.
	witness := connect(t, Config{URLs: startingAt(r.URLs, (leader+1)%3)})
	put(t, witness, "timer", 1, WithTTL(defaultLeaseTTL))
	r.doAt("freeze", leader)
	await(t, "the time to live to pass", func() bool { return get(t, witness, "timer") == absent })
	for _, h := range holders {
		check(t, h.release())
	}
}

func TestClientsOfACutOffLeader(t *testing.T) {
	t.Parallel()
	r := startRig(t, object{"count": 3})
	leader := r.leader()
	isolated := connect(t, Config{URLs: r.URLs[leader : leader+1]})
	hasty := connect(t, Config{URLs: r.URLs[leader : leader+1], Timeout: 2 * brief})
	other := connect(t, Config{URLs: startingAt(r.URLs, (leader+1)%3)})
	db := connect(t, Config{URLs: startingAt(r.URLs, leader)})
	m, keys, query := startMirror(t, db, "k"), watchKey(t, db, "k"), watchQuery(t, db, getOf("k"))
	keys.expect(resetEvent)
	query.expect(absent)
	first := holdLock(t, ctx, isolated, "l", WithTTL(3*time.Second))

	r.doAt("cut_off", leader)
	check(t, other.Lock(ctx, "l", func(context.Context, uint64) error {
		equal(t, "context of the first holder", first.held.Err(), context.Canceled)
		return nil
	}))
	keys.expect(putEvent("k", "1", put(t, other, "k", 1)))
	query.expect("1")
	awaitContents(t, m, "k=1 ")
	equal(t, "stale value", get(t, isolated, "k", WithStale()), absent)
	for _, err := range []error{errorOf(hasty.Get(ctx, "k", nil)), hasty.Watch(ctx, "k", ignore[Event])} {
		equal(t, fmt.Sprint(err, " is unavailable"), errors.Is(err, ErrUnavailable), true)
	}
	r.do("heal")
	wantError(t, first.release(), "lock_lost", ErrLockLost)
}

func TestWatchesResumeOnTheNextNode(t *testing.T) {
	t.Parallel()
	r := startRig(t, object{"count": 3})
	writer := connect(t, Config{URLs: r.URLs})
	for _, fault := range []string{"stop", "kill"} {
		leader := r.leader()
		db := connect(t, Config{URLs: startingAt(r.URLs, leader)})
		old := put(t, writer, fault+"/old", 1)
		keys, query := watchPrefix(t, db, fault+"/"), watchQuery(t, db, getOf(fault+"/new"))
		keys.expect(resetEvent, putEvent(fault+"/old", "1", old))
		query.expect(absent)
		r.doAt(fault, leader)
		keys.expect(putEvent(fault+"/new", "1", put(t, writer, fault+"/new", 1)))
		query.expect("1")
		r.do("heal")
	}
}
