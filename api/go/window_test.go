package raftd

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"
)

// largeValue makes a write of which two exceed the initial limit.
var largeValue = strings.Repeat("x", initialLimit*2/3)

// joinMany returns places of which eight fill the initial limit.
func joinMany(w *window, count int) []*place {
	places := make([]*place, count)
	for i := range places {
		places[i] = w.join(initialLimit/8, 10*time.Minute)
	}
	return places
}

func countAdmitted(places []*place) int {
	admitted := 0
	for _, p := range places {
		if p.await(scope{ctx, newTrigger()}, 0) {
			admitted++
		}
	}
	return admitted
}

func TestLimitFollowsTheAttempts(t *testing.T) {
	type attempts struct {
		number    int
		ms        time.Duration
		succeeded bool
	}
	for _, test := range []struct {
		writes   int // in the window during the attempts
		attempts []attempts
		admitted int // of a later burst
	}{
		{20, nil, 8},
		{20, []attempts{{8, 10, true}}, 16},
		{20, []attempts{{8, 990, true}}, 16},
		{8, []attempts{{8, 10, true}}, 8},
		{20, []attempts{{8, 10, false}}, 8},
		{20, []attempts{{8, 1000, true}}, 6},
		{20, []attempts{{8, 1500, true}}, 4},
		{20, []attempts{{8, 10, true}, {8, 3000, true}}, 10},
		{20, []attempts{{3, 2000, false}}, 5},
		{4, []attempts{{1, 2000, false}}, 3},
		{20, []attempts{{20, 2000, false}}, 1},
		{20, []attempts{{20, 2000, false}, {2, 10, true}}, 2},
		// All writes begin once no attempt has been prompt for a sixth of their timeout.
		{20, []attempts{{1, 90000, false}}, 7},
		{20, []attempts{{1, 101000, false}}, 20},
		{20, []attempts{{1, 51000, true}, {1, 50000, false}}, 20},
		{20, []attempts{{1, 101000, false}, {1, 10, false}}, 20},
		{20, []attempts{{1, 101000, false}, {1, 10, true}, {1, 90000, false}}, 7},
	} {
		w := newWindow()
		places := joinMany(w, test.writes)
		for _, a := range test.attempts {
			duration := a.ms * time.Millisecond
			w.stallBegan = w.stallBegan.Add(-duration)
			for i := 0; i < a.number; i++ {
				places[0].recordAttempt(duration, a.succeeded)
			}
		}
		places = append(places, joinMany(w, 20-test.writes)...)
		equal(t, fmt.Sprint("admitted after ", test.attempts), countAdmitted(places), test.admitted)
	}
}

func TestBurstAfterAPauseHasTheInitialLimit(t *testing.T) {
	w := newWindow()
	p := joinMany(w, 1)[0]
	p.recordAttempt(2*time.Second, false)
	p.leave()
	equal(t, "admitted", countAdmitted(joinMany(w, 20)), 8)
}

func TestStallTimeoutFollowsTheDeadlineOfAContext(t *testing.T) {
	t.Parallel()
	r, _, _ := startNode(t)
	db := connect(t, Config{URLs: r.URLs, Timeout: maxTimeout})
	first := db.window.join(initialLimit, maxTimeout)
	defer first.leave()
	check(t, errorOf(db.Put(withTimeout(t, 15*time.Second), "k", largeValue)))
}

func TestLimitGrowsOnAFastLink(t *testing.T) {
	t.Parallel()
	_, _, db := startNode(t)
	await(t, "a higher limit", func() bool {
		startMany(t, 4, func() error { return errorOf(db.Put(ctx, "k", largeValue)) })()
		return db.window.limit > initialLimit
	})
}

func TestCancellationFreesAPlaceAndCloseEndsTheWait(t *testing.T) {
	lengthenAttempts(t)
	r, _, _ := startNode(t)
	db := connect(t, Config{URLs: r.Proxied, Timeout: maxTimeout})
	r.fault(holdRequest, always, object{"forward": false})
	var results []<-chan error
	var cancels []context.CancelFunc
	for i := 0; i < 4; i++ {
		key := fmt.Sprint("key", i)
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		cancels = append(cancels, cancel)
		results = append(results, start(func() error { return errorOf(db.Put(ctx, key, largeValue)) }))
		await(t, "the place of "+key, func() bool {
			db.window.mu.Lock()
			defer db.window.mu.Unlock()
			return db.window.places.Len() > i
		})
	}
	r.awaitRequests("key0", 1)
	cancels[1]()
	wantError(t, receive(t, results[1]), "canceled", ErrRejected, context.Canceled)
	cancels[0]()
	r.awaitRequests("key2", 1)
	db.Close()
	wantError(t, receive(t, results[3]), "closed", ErrClosed)
	equal(t, "requests", len(r.requests("")), 2)
}
