package raftd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A soak runs callers of each kind on one client, and checks each result against
// a model. Any call may run out of time, but its error must be true.
type soak struct {
	t       *testing.T
	db      *Client
	running context.Context
	callers sync.WaitGroup

	mu             sync.Mutex
	successes      map[string]int // by kind of caller
	sums           []int          // the results of Add
	updates        map[int]bool   // the results of Update
	unknownUpdates int
	holder         context.Context // the context of the lock's last work
	fence          uint64
}

// isInterruption reports whether err is that of a call that was canceled, or
// ran out of time.
func isInterruption(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrUnknownOutcome) || errors.Is(err, context.Canceled)
}

// chooseContext returns a context that lasts, has a deadline, or is canceled.
func chooseContext(random *rand.Rand) (context.Context, context.CancelFunc) {
	d := 100 * time.Microsecond << random.Intn(13)
	if random.Intn(3) == 0 {
		return context.WithTimeout(ctx, d)
	}
	chosen, cancel := context.WithCancel(ctx)
	if random.Intn(2) == 0 {
		time.AfterFunc(d, cancel)
	}
	return chosen, cancel
}

// repeat starts a caller, which runs its job until the soak ends.
func (s *soak) repeat(kind string, seed int64, job func(context.Context) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.successes[kind] += 0 // Makes allHaveSucceeded wait for this kind.
	s.callers.Add(1)
	go func() {
		defer s.callers.Done()
		for random := rand.New(rand.NewSource(seed)); s.running.Err() == nil; time.Sleep(30 * time.Millisecond) {
			ctx, cancel := chooseContext(random)
			err := job(ctx)
			cancel()
			if err == nil {
				s.mu.Lock()
				s.successes[kind]++
				s.mu.Unlock()
			} else if !isInterruption(err) {
				s.t.Errorf("%s: %v", kind, err)
				return
			}
		}
	}()
}

// settle repeats a write whose outcome is unknown. So it returns an interruption
// only if the write must never take effect.
func settle(first context.Context, write func(context.Context, ...Option) error) error {
	err := write(first)
	var e *Error
	if !errors.Is(err, ErrUnknownOutcome) || !errors.As(err, &e) {
		return err
	}
	if err := write(ctx, WithIdempotencyKey(e.IdempotencyKey)); err != nil {
		return fmt.Errorf("the repetition has failed: %v", err)
	}
	return nil
}

func (s *soak) add(ctx context.Context) error {
	return settle(ctx, func(ctx context.Context, opts ...Option) error {
		sum, err := s.db.Add(ctx, "app/sum", 1, opts...)
		if err == nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.sums = append(s.sums, int(sum))
		}
		return err
	})
}

func (s *soak) update(ctx context.Context) error {
	n, err := Update(ctx, s.db, "app/updated", increment)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case errors.Is(err, ErrUnknownOutcome):
		s.unknownUpdates++
	case err == nil && s.updates[n]:
		return fmt.Errorf("two updates have stored %d", n)
	case err == nil:
		s.updates[n] = true
	}
	return err
}

// own returns the job of a key's only writer, which always knows its version.
func (s *soak) own(key string) func(context.Context) error {
	var version uint64
	return func(ctx context.Context) error {
		for _, opts := range [][]Option{{WithStale()}, nil} {
			got, err := s.db.Get(ctx, key, nil, opts...)
			if err != nil && !errors.Is(err, ErrNotFound) {
				return err
			}
			if got != version {
				return fmt.Errorf("%s has the version %d, want %d", key, got, version)
			}
		}
		return settle(ctx, func(ctx context.Context, opts ...Option) error {
			modified, err := s.db.Put(ctx, key, version, append(opts, IfModified(version))...)
			if err == nil {
				version = modified
			}
			return err
		})
	}
}

func (s *soak) lock(ctx context.Context) error {
	err := s.db.Lock(ctx, "app/lock", func(held context.Context, fence uint64) error {
		if err := s.recordHolder(held, fence); err != nil {
			return err
		}
		var result txnResult
		fenced := setCommand("app/fenced", fence, 0).onlyIf(condition{Key: "app/lock", Modified: fence})
		_, err := s.db.Propose(held, fenced, &result)
		if err == nil && !result.Succeeded && held.Err() == nil {
			s.t.Errorf("the fence %d of a held lock is out of date", fence)
		}
		return err
	}, WithTTL(5*time.Second))
	if errors.Is(err, ErrLockLost) {
		return context.Canceled // An outage may outlast the time to live.
	}
	return err
}

func (s *soak) recordHolder(held context.Context, fence uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if held.Err() != nil {
		return context.Canceled
	}
	if s.holder != nil && (s.holder.Err() == nil || s.fence >= fence) {
		s.t.Errorf("the holders with the fences %d and %d overlap", s.fence, fence)
	}
	s.holder, s.fence = held, fence
	return nil
}

func (s *soak) register(first context.Context) error {
	key := "app/workers/" + randomID()
	registration, err := s.db.Register(first, key, 1, WithTTL(longTTL))
	if err != nil {
		return err
	}
	if _, err := s.db.Get(first, key, nil); errors.Is(err, ErrNotFound) {
		return err
	}
	return registration.Close()
}

// transfer keeps the sum of the accounts at 0.
func (s *soak) transfer(ctx context.Context) error {
	steps := []object{{"op": "add", "key": "app/accounts/a", "by": 1}, {"op": "add", "key": "app/accounts/b", "by": -1}}
	return settle(ctx, func(ctx context.Context, opts ...Option) error {
		return errorOf(s.db.Propose(ctx, object{"op": "txn", "then": steps}, nil, opts...))
	})
}

// A view checks the states of the accounts that one reader sees in turn.
type view struct {
	transfers atomic.Int64
}

func (v *view) see(entries []Entry) error {
	balances := make(map[string]int64)
	for _, entry := range entries {
		balances[entry.Key], _ = strconv.ParseInt(string(entry.Value), 10, 64)
	}
	a, b := balances["app/accounts/a"], balances["app/accounts/b"]
	if before := v.transfers.Swap(a); a != -b || a < before {
		return fmt.Errorf("the accounts have %d and %d, after %d transfers", a, b, before)
	}
	return nil
}

func (v *view) seeMirror(m *Mirror) error {
	entries, err := m.List()
	if err != nil {
		return err
	}
	return v.see(entries)
}

// follow starts a watch, a live query and a mirror of the accounts, which last
// until the client is closed.
func (s *soak) follow() (views *[3]view, wait func()) {
	views = new([3]view)
	var entries map[string]Entry
	watch := start(func() error {
		return s.db.WatchPrefix(ctx, "app/accounts/", func(event Event) error {
			switch event.Type {
			case EventReset:
				entries = make(map[string]Entry)
			case EventPut:
				entries[event.Key] = event.Entry
			case EventSynced:
				return views[0].see([]Entry{entries["app/accounts/a"], entries["app/accounts/b"]})
			}
			return nil
		})
	})
	query := start(func() error {
		return s.db.WatchQuery(ctx, object{"op": "list", "prefix": "app/accounts/"}, func(result Result) error {
			var page struct{ Entries []Entry }
			if err := json.Unmarshal(result.Value, &page); err != nil {
				return err
			}
			return views[1].see(page.Entries)
		})
	})
	m := startMirror(s.t, s.db, "app/accounts/")
	mirror := start(func() error {
		for {
			changed := m.Changed()
			if err := views[2].seeMirror(m); err != nil {
				return err
			}
			<-changed
		}
	})
	return views, func() {
		for _, result := range []<-chan error{watch, query, mirror} {
			if err := <-result; !errors.Is(err, ErrClosed) {
				s.t.Errorf("a stream has ended: %v", err)
			}
		}
	}
}

// load returns a job that loads a new mirror, which is no older than the last.
func (s *soak) load() func(context.Context) error {
	var v view
	return func(ctx context.Context) error {
		m, err := s.db.Mirror(ctx, "app/accounts/")
		if err != nil {
			return err
		}
		defer m.Close()
		return v.seeMirror(m)
	}
}

func (s *soak) allHaveSucceeded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, count := range s.successes {
		if count == 0 {
			return false
		}
	}
	return true
}

func (s *soak) checkCounters() {
	sort.Ints(s.sums)
	for i, sum := range s.sums {
		equal(s.t, "result of Add", sum, i+1)
	}
	equal(s.t, "sum", get(s.t, s.db, "app/sum"), strconv.Itoa(len(s.sums)))
	var n int
	check(s.t, errorOf(s.db.Get(ctx, "app/updated", &n)))
	if n < len(s.updates) || n > len(s.updates)+s.unknownUpdates {
		s.t.Errorf("%d updates and %d unknown ones have counted to %d", len(s.updates), s.unknownUpdates, n)
	}
}

// runSoak runs the callers while nodes fail at random. Its test must not be
// parallel.
func runSoak(t *testing.T, r *rig, config Config) {
	seed, seconds := readNumber(t, "SOAK_SEED", 1), readNumber(t, "SOAK_SECONDS", 2)
	random := rand.New(rand.NewSource(seed))
	before := sockets()
	running, stop := context.WithCancel(ctx)
	config.Timeout = 2 * waitLimit
	s := &soak{t: t, db: connect(t, config), running: running, successes: map[string]int{}, updates: map[int]bool{}}
	views, waitForStreams := s.follow()
	defer func() {
		stop()
		s.callers.Wait()
		s.db.Close()
		waitForStreams()
		awaitNoLeak(t, before)
	}()
	for i := 0; i < 3; i++ {
		s.repeat("add", random.Int63(), s.add)
		s.repeat("update", random.Int63(), s.update)
		s.repeat("own", random.Int63(), s.own(fmt.Sprint("app/owned/", i)))
		s.repeat("lock", random.Int63(), s.lock)
		s.repeat("register", random.Int63(), s.register)
		s.repeat("transfer", random.Int63(), s.transfer)
		s.repeat("load", random.Int63(), s.load())
	}
	await(t, "each kind of caller", s.allHaveSucceeded)
	for end := time.Now().Add(time.Duration(seconds) * time.Second); time.Now().Before(end) && !t.Failed(); {
		fault := []string{"kill", "freeze"}[random.Intn(2)]
		leader := r.leader()
		for _, offset := range [][]int{{0}, {0}, {1}, {1, 2}}[random.Intn(4)] {
			r.doAt(fault, (leader+offset)%3)
		}
		time.Sleep(time.Duration(random.Intn(4000)) * time.Millisecond)
		r.do("heal")
		time.Sleep(time.Duration(random.Intn(2000)) * time.Millisecond)
	}
	stop()
	s.callers.Wait()
	t.Logf("successes: %v", s.successes)
	s.checkCounters()
	transfers := s.successes["transfer"]
	equal(t, "transfers", get(t, s.db, "app/accounts/a"), strconv.Itoa(transfers))
	for i := range views {
		await(t, "a stream to catch up", func() bool { return views[i].transfers.Load() == int64(transfers) })
	}
}

func readNumber(t *testing.T, variable string, fallback int64) int64 {
	text := os.Getenv(variable)
	if text == "" {
		return fallback
	}
	number, err := strconv.ParseInt(text, 10, 64)
	check(t, err)
	return number
}

func TestCallersOfEachKindShareAClient(t *testing.T) {
	r := startRig(t, object{"count": 3, "tls": true, "tokens": tokens})
	runSoak(t, r, Config{URLs: r.URLs, Token: appToken, TLS: r.trust()})
}
