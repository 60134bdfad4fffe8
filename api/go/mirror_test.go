package raftd

import (
	"context"
	"fmt"
	"testing"
)

func startMirror(t *testing.T, c *Client, prefix string) *Mirror {
	t.Helper()
	loading, cancel := context.WithCancel(ctx)
	defer cancel()
	m, err := c.Mirror(loading, prefix)
	check(t, err)
	return m
}

// contents returns the keys and values of a mirror, as in "a=1 b=2 ".
func contents(t *testing.T, m *Mirror) (text string) {
	t.Helper()
	entries, err := m.List()
	check(t, err)
	for _, entry := range entries {
		text += fmt.Sprintf("%s=%s ", entry.Key, entry.Value)
	}
	return text
}

// awaitContents relies on Changed, so it hangs if that misses a change.
func awaitContents(t *testing.T, m *Mirror, want string) {
	t.Helper()
	for changed := m.Changed(); contents(t, m) != want; changed = m.Changed() {
		receive(t, changed)
	}
}

func TestMirrorFollowsItsPrefix(t *testing.T) {
	t.Parallel()
	_, db, direct := startNode(t)
	put(t, direct, "other", 1)
	written := put(t, direct, "p/b", 2)
	m := startMirror(t, db, "p/")
	var value int
	modified, err := m.Get("p/b", &value)
	check(t, err)
	equal(t, "entry", []any{value, modified, m.Connected()}, []any{2, written, true})
	wantError(t, errorOf(m.Get("other", nil)), "key_not_found", ErrNotFound)
	wantError(t, errorOf(m.Get("p/b", new(string))), "wrong_type", ErrRejected)

	entries, _ := m.List()
	entries[0].Value[0] = '9'
	put(t, direct, "p/a", nil)
	awaitContents(t, m, "p/a=null p/b=2 ")
	check(t, errorOf(direct.Delete(ctx, "p/b")))
	awaitContents(t, m, "p/a=null ")

	changed := m.Changed()
	check(t, m.Close())
	check(t, m.Close())
	equal(t, "state at the end", []bool{isClosed(changed), isClosed(m.Changed()), m.Connected()}, []bool{true, true, false})
	wantError(t, errorOf(m.Get("p/a", nil)), "closed", ErrClosed)
	wantError(t, errorOf(m.List()), "closed", ErrClosed)
}

func TestMirrorNeverShowsHalfATransaction(t *testing.T) {
	t.Parallel()
	const rounds = 200
	_, db, direct := startNode(t)
	m := startMirror(t, db, "")
	wait := startMany(t, 1, func() (err error) {
		for i := 1; i <= rounds && err == nil; i++ {
			_, err = direct.Propose(ctx, operation{Op: "txn", Then: []operation{setCommand("a", i, 0), setCommand("b", i, 0)}}, nil)
		}
		return err
	})
	for a, b := 0, 0; a < rounds; {
		changed := m.Changed()
		fmt.Sscanf(contents(t, m), "a=%d b=%d", &a, &b)
		equal(t, "b", b, a)
		if a < rounds {
			receive(t, changed)
		}
	}
	wait()
}

func TestLoadingOfAMirrorEndsWithItsContext(t *testing.T) {
	t.Parallel()
	r, db, _ := startNode(t)
	r.fault(respond(200, sse("reset", "{}")), always)
	wantError(t, errorOf(db.Mirror(withTimeout(t, brief), "")), "unreachable", ErrUnavailable, context.DeadlineExceeded)

	canceled, cancel := context.WithCancel(ctx)
	defer cancel()
	result := start(func() error { return errorOf(db.Mirror(canceled, "canceled")) })
	r.awaitRequests("canceled", 1)
	cancel()
	wantError(t, receive(t, result), "canceled", ErrRejected, context.Canceled)
}
