package raftd

import (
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

func TestLastWriteOfAnUpdateGetsAWholeAttempt(t *testing.T) {
	_, db, direct := startNode(t)
	_, err := Update(ctx, db, "k", func(int, bool) (int, error) {
		put(t, direct, "k", 1)
		suspend(time.Hour)
		return 2, nil
	})
	wantError(t, err, "condition_failed", ErrConflict)
}
