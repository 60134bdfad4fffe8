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
		{20, []attempts{{9, 800, true}}, 10},
		{8, []attempts{{8, 10, true}}, 8},
		{20, []attempts{{8, 10, false}}, 8},
		{20, []attempts{{8, 10, true}, {8, 2000, true}}, 12},
		{20, []attempts{{8, 2000, true}}, 8},
		{20, []attempts{{3, 2000, false}, {1, 2000, true}}, 5},
		{4, []attempts{{1, 2000, false}}, 3},
		{20, []attempts{{20, 2000, false}}, 1},
		{20, []attempts{{20, 2000, false}, {2, 10, true}}, 2},
		{20, []attempts{{20, 2000, false}, {9, 1250, true}}, 5},
		{20, []attempts{{20, 2000, false}, {9, 900, true}}, 8},
		{20, []attempts{{3, 2000, false}, {9, 4000, true}}, 5},
	} {
		w := newWindow()
		var places []*place
		fill := func(count int) {
			for len(places) < count {
				places = append(places, w.join(initialLimit/8))
			}
		}
		fill(test.writes)
		for _, a := range test.attempts {
			for i := 0; i < a.number; i++ {
				places[0].recordAttempt(a.ms*time.Millisecond, a.succeeded)
			}
		}
		fill(20)
		admitted := 0
		for _, p := range places {
			if p.await(scope{ctx, newTrigger()}, 0) {
				admitted++
			}
		}
		equal(t, fmt.Sprint("admitted after ", test.attempts), admitted, test.admitted)
	}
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
	r, db, _ := startNode(t)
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
