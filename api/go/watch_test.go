package raftd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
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

func TestEmptyPrefixIsLoadedAndThenChanges(t *testing.T) {
	t.Parallel()
	r, db, direct := startNode(t)
	w := watchPrefix(t, db, "p/")
	w.expect(resetEvent)
	put(t, direct, "other", 1)
	large := `"` + strings.Repeat("x", 200_000) + `"`
	w.expect(putEvent("p/a", large, put(t, direct, "p/a", strings.Trim(large, `"`))))
	check(t, errorOf(direct.Delete(ctx, "p/a")))
	w.expect(Event{Type: EventDelete, Entry: Entry{Key: "p/a"}})
	w.cancel()
	wantError(t, receive(t, w.result), "canceled", ErrRejected, context.Canceled)
	await(t, "the connection to close", func() bool { return r.connections() == 0 })
}

// The calls of this package reject the empty key, but a command can write it.
func TestWatchFollowsTheEmptyKey(t *testing.T) {
	t.Parallel()
	_, db, _ := startNode(t)
	modified, err := db.Propose(ctx, object{"op": "set", "key": "", "value": 1}, nil)
	check(t, err)
	w := watchPrefix(t, db, "")
	w.expect(resetEvent, putEvent("", "1", modified))
	check(t, errorOf(db.Propose(ctx, object{"op": "delete", "key": ""}, nil)))
	w.expect(Event{Type: EventDelete})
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

func TestStreamThatIsCutAtEachByte(t *testing.T) {
	t.Parallel()
	const parts = 4 // Each cut costs a pause.
	for part := 0; part < parts; part++ {
		first := part
		t.Run(fmt.Sprint(part), func(t *testing.T) { testCutStream(t, first, parts) })
	}
}

func testCutStream(t *testing.T, first, step int) {
	t.Parallel()
	r, db, direct := startNode(t)
	const value = "Å\u2028\u0085😀"
	want := []Event{resetEvent}
	for _, key := range []string{"a", "b"} {
		text := `"` + value + `"`
		want = append(want, putEvent(key, text, put(t, direct, key, json.RawMessage(text))))
	}
	for size := first; ; size += step {
		r.do("forget_requests")
		r.fault(object{"cut_after": size})
		w := watchPrefix(t, db, "")
		w.expect(want...)
		attempts := len(r.requests(""))
		w.cancel()
		receive(t, w.result)
		if attempts == 1 {
			equal(t, "a whole stream is long", size > 400, true)
			return
		}
	}
}

// shortenSilence lets streams leave a silent node soon. Its test must not be
// parallel, and must wait for the end of its streams.
func shortenSilence(t *testing.T) {
	old := maxSilence
	maxSilence = brief
	t.Cleanup(func() { maxSilence = old })
}

func TestWatchResumesWithoutOldData(t *testing.T) {
	shortenSilence(t)
	r, db, direct := startNode(t)
	old := put(t, direct, "old", 1)
	w := watchPrefix(t, db, "")
	w.expect(resetEvent, putEvent("old", "1", old))
	for _, fault := range []string{"disconnect", "silence"} {
		r.do(fault)
		w.expect(putEvent("new", "1", put(t, direct, "new", 1)))
	}
	w.cancel()
	receive(t, w.result)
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

func TestWatchResumesWithTheIDOfTheLastWholeBlock(t *testing.T) {
	t.Parallel()
	r, db, _ := startNode(t)
	r.fault(respond(200, sse("novel", "{}")+"id: whole\n\nid: partial\n"))
	r.fault(respond(200, sse("end", `{"code":"shutting_down","status":503}`)+sse("delete", `{"key":"k"}`)))
	r.fault(respond(200, "id: damaged\n"+sse("put", `{"key":"k"}`)))
	r.fault(respond(200, "id: 0\r\n\r\n"))
	watchKey(t, db, "k").expect(resetEvent)
	var ids []string
	for _, request := range r.requests("") {
		ids = append(ids, request.Headers["last-event-id"])
	}
	equal(t, "IDs", ids, []string{"", "whole", "whole", "whole", "0"})
}

func TestFirstEventObeysTheTimeout(t *testing.T) {
	t.Parallel()
	r, _, _ := startNode(t)
	db := connect(t, Config{URLs: []string{r.deadURL()}, Timeout: brief})
	for _, err := range []error{
		db.Watch(ctx, "k", ignore[Event]), db.WatchQuery(ctx, 1, ignore[Result]), errorOf(db.Mirror(ctx, "k")),
	} {
		if e := wantError(t, err, "unreachable", ErrUnavailable); !strings.Contains(e.Detail, "refused") {
			t.Errorf("the error lacks its cause: %v", e)
		}
	}

	// Like a node without a leader, this one sends a header and comments.
	listener, url := listen(t)
	w := watchKey(t, connect(t, Config{URLs: []string{url}, Timeout: 2 * brief}), "k")
	conn := accept(t, listener)
	io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
	await(t, "the watch to end", func() bool {
		io.WriteString(conn, ":\n\n")
		return len(w.result) > 0
	})
	wantError(t, receive(t, w.result), "unreachable", ErrUnavailable)
}

func TestLaterConnectionsNeverGiveUp(t *testing.T) {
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

func TestQueryWatchDeliversEachChange(t *testing.T) {
	t.Parallel()
	_, db, direct := startNode(t)
	const key = "a b&c+%Å"
	w := watchQuery(t, db, getOf(key))
	w.expect(absent)
	for _, value := range []string{"1", "true", "1", "\"Å\u2028\""} {
		put(t, direct, "other", value)
		index := put(t, direct, key, json.RawMessage(value))
		equal(t, "the result reflects the write", w.expect(value) >= index, true)
	}
}

func TestQueryWatchResumesWithoutRepeatingItsResult(t *testing.T) {
	t.Parallel()
	r, db, direct := startNode(t)
	option, statuses := recordStatus()
	w := watchQuery(t, db, getOf("k"), option)
	index := w.expect(absent)
	put(t, direct, "other", 1)
	r.do("disconnect")
	for _, connected := range []bool{true, false, true} {
		equal(t, "connected", receive(t, statuses) == nil, connected)
	}
	put(t, direct, "k", 1)
	w.expect("1")
	equal(t, "the watch has resumed at its index", strings.HasSuffix(r.requests("")[1].Path, fmt.Sprint("&min_index=", index)), true)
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

func TestQueryWatchStartsAfreshInAnotherCluster(t *testing.T) {
	t.Parallel()
	r, db, direct := startNode(t)
	for i := 0; i < 20; i++ { // The new cluster will not reach this index.
		put(t, db, "k", 1)
	}
	w := watchQuery(t, db, getOf("k"))
	w.expect("1")
	r.do("replace_cluster")
	w.expect(absent)
	put(t, direct, "k", 2)
	w.expect("2")
}
