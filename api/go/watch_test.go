package raftd

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"
)

var resetEvent = Event{Type: EventReset}

// A watcher is a watch in a goroutine, which ends with the test.
type watcher[T any] struct {
	t      *testing.T
	events chan T
	result <-chan error
	cancel context.CancelFunc
}

func startWatcher[T any](t *testing.T, watch func(context.Context, func(T) error) error) watcher[T] {
	ctx, cancel := context.WithCancel(ctx)
	t.Cleanup(cancel)
	events := make(chan T, 100)
	result := start(func() error {
		defer close(events)
		return watch(ctx, func(event T) error {
			events <- event
			return nil
		})
	})
	return watcher[T]{t, events, result, cancel}
}

type keyWatcher struct{ watcher[Event] }

func watchKey(t *testing.T, c *Client, key string, opts ...Option) keyWatcher {
	return keyWatcher{startWatcher(t, func(ctx context.Context, each func(Event) error) error {
		return c.Watch(ctx, key, each, opts...)
	})}
}

func watchPrefix(t *testing.T, c *Client, prefix string) keyWatcher {
	return keyWatcher{startWatcher(t, func(ctx context.Context, each func(Event) error) error {
		return c.WatchPrefix(ctx, prefix, each)
	})}
}

// expect checks the events before the next EventSynced that follows any.
func (w keyWatcher) expect(want ...Event) {
	w.t.Helper()
	var got []Event
	for {
		switch event := receive(w.t, w.events); {
		case event.Type == "":
			w.t.Fatalf("the watch has ended: %v", <-w.result)
		case event.Type != EventSynced:
			got = append(got, event)
		case len(got) > 0:
			equal(w.t, "events", got, want)
			equal(w.t, "the index covers the events", event.Index > 0 && event.Index >= got[len(got)-1].Modified, true)
			return
		}
	}
}

type queryWatcher struct{ watcher[Result] }

func watchQuery(t *testing.T, c *Client, query any, opts ...Option) queryWatcher {
	return queryWatcher{startWatcher(t, func(ctx context.Context, each func(Result) error) error {
		return c.WatchQuery(ctx, query, each, opts...)
	})}
}

// expect checks the next result of a query get, and returns its index.
func (w queryWatcher) expect(value string) uint64 {
	w.t.Helper()
	want := `{"found":true,"value":` + value + `}`
	if value == absent {
		want = `{"found":false}`
	}
	result := receive(w.t, w.events)
	equal(w.t, "result", string(result.Value), want)
	return result.Index
}

// recordStatus returns an option, and the channel to which it sends each status.
func recordStatus() (Option, <-chan error) {
	statuses := make(chan error, 1000)
	return WithStatus(func(err error) { statuses <- err }), statuses
}

func TestWatchEndsWithItsContext(t *testing.T) {
	t.Parallel()
	r, db, _ := startNode(t)
	w := watchPrefix(t, db, "p/")
	w.expect(resetEvent)
	w.cancel()
	wantError(t, receive(t, w.result), "canceled", ErrRejected, context.Canceled)
	await(t, "the connection to close", func() bool { return r.connections() == 0 })
}

func TestWatchReturnsTheErrorOfItsFunction(t *testing.T) {
	t.Parallel()
	r, db, _ := startNode(t)
	for _, want := range []error{errCaller, io.EOF, ErrUnavailable} {
		equal(t, "error", db.Watch(ctx, "k", func(Event) error { return want }), want)
		equal(t, "error", db.WatchQuery(ctx, getOf("k"), func(Result) error { return want }), want)
	}
	await(t, "the connections to close", func() bool { return r.connections() == 0 })
}

func TestWatchDeliversNothingAfterItsContext(t *testing.T) {
	t.Parallel()
	r, db, _ := startNode(t)
	r.fault(respond(200, strings.Repeat(sse("reset", "{}"), 10)))
	canceled, cancel := context.WithCancel(ctx)
	defer cancel()
	calls := 0
	err := db.Watch(canceled, "k", func(Event) error {
		calls++
		cancel()
		return nil
	})
	wantError(t, err, "canceled", ErrRejected, context.Canceled)
	equal(t, "calls", calls, 1)
}

// shortenSilence lets streams leave a silent node soon. Its test must not be
// parallel, and must wait for the end of its streams.
func shortenSilence(t *testing.T) {
	old := maxSilence
	maxSilence = brief
	t.Cleanup(func() { maxSilence = old })
}

func TestSlowFunctionIsNoSilence(t *testing.T) {
	shortenSilence(t)
	r, db, direct := startNode(t)
	r.fault(staySilent, matching("key=silent"), always)
	var connections int
	err := db.Watch(ctx, "k", func(event Event) error {
		switch {
		case event.Type == EventPut:
			equal(t, "connections", len(r.requests("key=k")), connections)
			return errCaller
		case event.Type == EventSynced && connections == 0:
			connections = len(r.requests("key=k"))
			put(t, direct, "k", 1)
			// Takes longer than a stream may be silent.
			other := watchKey(t, db, "silent")
			r.awaitRequests("key=silent", 3)
			other.cancel()
			receive(t, other.result)
		}
		return nil
	})
	equal(t, "error", err, errCaller)
}

func TestStatusReportsEachFailedConnection(t *testing.T) {
	r, db, direct := startNode(t)
	option, statuses := recordStatus()
	w := watchKey(t, db, "k", option)
	w.expect(resetEvent)
	equal(t, "status", receive(t, statuses), nil)
	r.fault(respond(404, ""))
	r.fault(reject(429, "overloaded"), object{"times": 2})
	suspend(time.Hour)
	r.do("disconnect")
	w.expect(putEvent("k", "1", put(t, direct, "k", 1)))
	for _, code := range []string{"unreachable", "bad_response", "overloaded", "overloaded"} {
		wantError(t, receive(t, statuses), code, ErrUnavailable)
	}
	equal(t, "status", receive(t, statuses), nil)
}

func TestRejectedQueryEndsItsWatch(t *testing.T) {
	t.Parallel()
	r, db, _ := startNode(t)
	wantError(t, db.WatchQuery(ctx, object{"op": "none"}, ignore[Result]), "invalid_command", ErrRejected)
	const refused = `{"status":422,"code":"invalid_command","refusal":{"code":"taken"}}`
	for _, fault := range []object{respond(422, refused), respond(200, sse("end", refused))} {
		w := watchQuery(t, db, getOf("k"))
		w.expect(absent)
		r.fault(fault)
		r.do("disconnect")
		var refusal *Refusal
		errors.As(wantError(t, receive(t, w.result), "invalid_command", ErrRejected), &refusal)
		equal(t, "refusal", refusal, &Refusal{Code: "taken"})
	}
}
