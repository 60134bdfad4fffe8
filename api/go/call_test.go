package raftd

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestWriteIsNotRetriedAfterALongSuspension(t *testing.T) {
	r, db, _ := startNode(t)
	r.fault(holdRequest, loseResponse)
	result := start(func() error { return errorOf(db.Add(ctx, "n", 1)) })
	r.awaitRequests("add", 1)
	suspend(2 * time.Hour)
	r.do("clear")
	wantError(t, receive(t, result), "unreachable", ErrUnknownOutcome)
	equal(t, "attempts", len(r.requests("add")), 1)
}

func TestErrorMatchesTheContextOnlyIfThatEndedTheCall(t *testing.T) {
	t.Parallel()
	r, patient, _ := startNode(t)
	hasty := connect(t, Config{URLs: r.Proxied, Timeout: 2 * brief})
	r.fault(staySilent, always)
	long := withTimeout(t, waitLimit)
	wantError(t, errorOf(hasty.Put(long, "k", 1)), "unreachable", ErrUnknownOutcome)
	wantError(t, errorOf(hasty.Get(long, "k", nil)), "unreachable", ErrUnavailable)
	wantError(t, errorOf(patient.Put(withTimeout(t, 2*brief), "k", 1)), "unreachable", ErrUnknownOutcome, context.DeadlineExceeded)
	wantError(t, errorOf(patient.Get(withTimeout(t, 2*brief), "k", nil)), "unreachable", ErrUnavailable, context.DeadlineExceeded)
}

func TestCanceledWriteIsUnknownOnlyIfItWasSent(t *testing.T) {
	t.Parallel()
	r, db, _ := startNode(t)
	r.fault(staySilent, always)
	canceled, cancel := context.WithCancel(ctx)
	defer cancel()
	write := start(func() error { return errorOf(db.Put(canceled, "sent", 1)) })
	read := start(func() error { return errorOf(db.Get(canceled, "read", nil)) })
	r.awaitRequests("sent", 1)
	r.awaitRequests("read", 1)
	cancel()
	wantError(t, receive(t, write), "canceled", ErrUnknownOutcome, context.Canceled)
	wantError(t, receive(t, read), "canceled", ErrRejected, context.Canceled)
	wantError(t, errorOf(db.Put(canceled, "late", 1)), "canceled", ErrRejected, context.Canceled)
	wantError(t, errorOf(db.Put(withTimeout(t, 0), "late", 1)), "timeout", ErrUnavailable, context.DeadlineExceeded)
	equal(t, "late requests", len(r.requests("late")), 0)
}

func TestCanceledCallLeavesASilentNode(t *testing.T) {
	lengthenAttempts(t)
	r, _, _ := startNode(t)
	r.fault(staySilent, always)
	for key, call := range map[string]func(context.Context, *Client, string) error{
		"fetched": func(ctx context.Context, c *Client, key string) error { return errorOf(c.Get(ctx, key, nil)) },
		"watched": func(ctx context.Context, c *Client, key string) error { return c.Watch(ctx, key, ignore[Event]) },
	} {
		db := connect(t, Config{URLs: []string{r.Proxied[0], r.URLs[0]}, Timeout: maxTimeout})
		canceled, cancel := context.WithCancel(ctx)
		defer cancel()
		result := start(func() error { return call(canceled, db, key) })
		r.awaitRequests(key, 1)
		suspend(time.Second)
		cancel()
		wantError(t, receive(t, result), "canceled", ErrRejected, context.Canceled)
		equal(t, "first node after the key was "+key, db.pool.first.Load(), 1)
	}
}

// newShortRetry returns the retry of a call that has just begun, however slow
// the test is.
func newShortRetry(t *testing.T) retry {
	db := connect(t, Config{URLs: []string{"http://a.invalid", "http://b.invalid"}})
	later := time.Now().Add(time.Hour)
	r := newRetry(scope{ctx, db.closed}, db.pool, budget{instant{later, toWallClock(later)}, minGrace / 2}, 0)
	_, err := r.next()
	equal(t, "error", err, nil)
	return r
}

func TestCallThatIsCanceledAtOnceStaysAtItsNode(t *testing.T) {
	r := newShortRetry(t)
	r.abandon()
	equal(t, "first node", r.pool.first.Load(), 0)
}

func TestTimeoutOfAVeryShortCallKeepsTheConnections(t *testing.T) {
	r := newShortRetry(t)
	r.reserve = r.left() // The node has used up its part of the time.
	r.advance(&failure{code: "timeout", status: 504})
	equal(t, "the connections are kept", r.pool.nodes[0].Load() == r.node, true)
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	r, db, _ := startNode(t)
	rejection := func(members object) object {
		return respond(422, merge(members, object{"code": "invalid_command", "outcome": "rejected"}))
	}
	refusalOf := func(err error, class error) (refusal *Refusal) {
		errors.As(wantError(t, err, "invalid_command", class), &refusal)
		return refusal
	}
	taken := object{"refusal": object{"code": "taken", "data": 1<<60 + 1}}
	for _, test := range []struct {
		members object
		want    *Refusal
	}{
		{taken, &Refusal{"taken", []byte("1152921504606846977")}},
		{object{"refusal": object{}}, &Refusal{}},
		{nil, nil},
	} {
		r.fault(rejection(test.members), object{"times": 3})
		equal(t, "command", refusalOf(errorOf(db.Propose(ctx, 1, nil)), ErrRejected), test.want)
		equal(t, "query", refusalOf(errorOf(db.Query(ctx, 1, nil)), ErrRejected), test.want)
		equal(t, "watch", refusalOf(db.WatchQuery(ctx, 1, ignore[Result]), ErrRejected), test.want)
	}

	r.fault(applyAndFail(504, "timeout"))
	r.fault(rejection(taken))
	equal(t, "refusal of one attempt", refusalOf(errorOf(db.Propose(ctx, 1, nil)), ErrUnknownOutcome), nil)
}

func TestOmittedResultHasTheIndex(t *testing.T) {
	t.Parallel()
	r, db, _ := startNode(t)
	r.fault(respond(200, object{"index": 7, "result_omitted": true}))
	index, err := db.Propose(ctx, 1, new(any))
	wantError(t, err, "result_omitted", ErrResultOmitted)
	equal(t, "index", index, 7)
}
