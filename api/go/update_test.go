package raftd

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestUpdateRunsAgainWithANewValue(t *testing.T) {
	t.Parallel()
	_, db, direct := startNode(t)
	var seen []int
	stored, err := Update(ctx, db, "k", func(old map[string]int, found bool) (map[string]int, error) {
		equal(t, "found", found, old != nil)
		switch seen = append(seen, len(old)); len(seen) {
		case 1:
			put(t, direct, "k", object{"a": 1, "b": 1})
		case 2:
			check(t, errorOf(direct.Delete(ctx, "k")))
		case 3:
			put(t, direct, "k", object{"c": 1})
		}
		if !found {
			old = map[string]int{}
		}
		old["mine"]++
		return old, nil
	})
	check(t, err)
	equal(t, "sizes of the old values", seen, []int{0, 2, 0, 1})
	equal(t, "result", stored, map[string]int{"c": 1, "mine": 1})
	equal(t, "value", get(t, db, "k"), `{"c":1,"mine":1}`)
}

func TestUpdateKeepsNullAndLargeIntegers(t *testing.T) {
	t.Parallel()
	_, db, _ := startNode(t)
	for value, want := range map[any]string{nil: "[null,true]", int64(1<<60 + 1): "[1152921504606846977,true]"} {
		put(t, db, "k", value)
		check(t, errorOf(Update(ctx, db, "k", func(old any, found bool) (any, error) { return []any{old, found}, nil })))
		equal(t, "value", get(t, db, "k"), want)
	}
}

func TestUpdateReturnsTheErrorOfItsFunction(t *testing.T) {
	t.Parallel()
	_, db, _ := startNode(t)
	for _, want := range []error{errCaller, ErrConflict} {
		equal(t, "error", errorOf(Update(ctx, db, "k", func(int, bool) (int, error) { return 1, want })), want)
	}
	equal(t, "value", get(t, db, "k"), absent)
}

func TestUpdateOfAnExpiringKeyNeedsATTL(t *testing.T) {
	t.Parallel()
	_, db, _ := startNode(t)
	put(t, db, "k", 1, WithTTL(longTTL))
	check(t, errorOf(Update(ctx, db, "k", increment, WithTTL(longTTL))))
	wantError(t, errorOf(Update(ctx, db, "k", increment)), "ttl_required", ErrRejected)
	equal(t, "value", get(t, db, "k"), "2")
}

func TestUpdateDoesNotRunAgainAfterAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	r, db, _ := startNode(t)
	r.fault(matching("txn"), loseResponse)
	r.fault(matching("txn"), reject(507, "storage_full"))
	wantError(t, errorOf(Update(ctx, db, "k", increment)), "storage_full", ErrUnknownOutcome)
	equal(t, "value", get(t, db, "k"), "1")
}

func TestLastWriteOfAnUpdateGetsAWholeAttempt(t *testing.T) {
	_, db, direct := startNode(t)
	_, err := Update(ctx, db, "k", func(int, bool) (int, error) {
		put(t, direct, "k", 1)
		suspend(time.Hour)
		return 2, nil
	})
	wantError(t, err, "condition_failed", ErrConflict)
}

func TestUpdatesTakeTurnsAfterAConflict(t *testing.T) {
	t.Parallel()
	const count = 4
	_, db, direct := startNode(t)
	var allHaveRead sync.WaitGroup
	allHaveRead.Add(count)
	var calls atomic.Int32
	startMany(t, count, func() error {
		return errorOf(Update(ctx, db, "n", func(n int, found bool) (int, error) {
			calls.Add(1)
			if !found {
				allHaveRead.Done()
				allHaveRead.Wait()
			}
			for i := 0; i < 30; i++ { // Gives the others time to interfere.
				direct.Get(ctx, "n", nil)
			}
			return n + 1, nil
		}))
	})()
	equal(t, "value", get(t, db, "n"), "4")
	equal(t, "calls", calls.Load(), 2*count-1)
}

func TestUpdateGoesOutOfTurnBehindAFunctionThatWaitsForIt(t *testing.T) {
	t.Parallel()
	r, _, direct := startNode(t)
	db := connect(t, Config{URLs: r.URLs, Timeout: 8 * time.Second})
	inner := func(n int, _ bool) (int, error) {
		if n == 1 {
			put(t, direct, "n", 2)
		}
		return n + 1, nil
	}
	_, err := Update(ctx, db, "n", func(n int, found bool) (int, error) {
		if !found {
			put(t, direct, "n", 1)
			return 0, nil
		}
		check(t, errorOf(Update(ctx, db, "n", inner)))
		return 0, errCaller
	})
	equal(t, "error", err, errCaller)
	equal(t, "value", get(t, direct, "n"), "3")
}
