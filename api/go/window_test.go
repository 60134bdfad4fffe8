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
		{20, []attempts{{1, 400, true}, {9, 800, true}}, 11},
		{8, []attempts{{8, 10, true}}, 8},
		{20, []attempts{{8, 10, false}}, 8},
		{20, []attempts{{8, 10, true}, {8, 2000, true}}, 12},
		{20, []attempts{{1, 10, true}, {8, 2000, true}}, 8},
		{20, []attempts{{3, 2000, false}}, 5},
		{4, []attempts{{1, 2000, false}}, 3},
		{20, []attempts{{20, 2000, false}}, 1},
		{20, []attempts{{20, 2000, false}, {2, 10, true}}, 2},
		{20, []attempts{{20, 2000, false}, {9, 1250, true}}, 5},
		{20, []attempts{{20, 2000, false}, {8, 900, true}}, 8},
		{20, []attempts{{3, 2000, false}, {1, 1900, true}, {9, 3000, true}}, 5},
		// A trial goes on while writes wait and attempts get no slower.
		{20, []attempts{{9, 800, true}}, 17},
		{8, []attempts{{8, 1200, true}}, 8},
		{20, []attempts{{4, 1200, true}, {4, 1400, true}}, 16},
		{20, []attempts{{4, 1200, true}, {4, 1600, true}}, 10},
		{20, []attempts{{1, 1600, true}, {3, 1200, true}, {4, 1600, true}}, 10},
		{20, []attempts{{1, 10, true}, {0, 5000, true}, {4, 1200, true}}, 13},
		// After a failed trial, the limit falls back, and the next trial has to wait.
		{20, []attempts{{8, 1200, true}, {16, 2500, false}}, 8},
		{20, []attempts{{8, 1200, true}, {16, 2500, false}, {3, 2500, false}}, 5},
		{20, []attempts{{8, 1200, true}, {16, 2500, false}, {8, 1200, true}}, 8},
		{20, []attempts{{8, 1200, true}, {16, 2500, false}, {0, 60000, true}, {8, 1200, true}}, 16},
		{20, []attempts{{8, 10, true}, {0, 5000, true}, {1, 1000, true}, {11, 2000, true}, {1, 2500, false}}, 11},
		// Responses take longer than a first attempt.
		{20, []attempts{{20, 2000, false}, {1, 2400, true}}, 1},
		{20, []attempts{{1, 10, true}, {20, 2000, false}, {1, 2600, true}}, 20},
		{20, []attempts{{20, 2500, false}, {1, 3000, true}, {20, 2500, false}}, 20},
		{20, []attempts{{20, 2500, false}, {1, 3000, true}, {20, 5000, false}, {1, 3000, true}}, 1},
	} {
		w := newWindow()
		var places []*place
		fill := func(count int) {
			for len(places) < count {
				places = append(places, w.join(initialLimit/8))
			}
		}
		fill(test.writes)
		ended := time.Unix(0, 0)
		for _, a := range test.attempts {
			began := ended.Add(time.Millisecond)
			ended = began.Add(a.ms * time.Millisecond)
			for i := 0; i < a.number; i++ {
				places[0].recordAttempt(began, ended, a.succeeded)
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
