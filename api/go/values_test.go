package raftd

import (
	"encoding/json"
	"math/big"
	"testing"
)

func TestUpdateKeepsMembersWhoseMethodsNeedAPointer(t *testing.T) {
	t.Parallel()
	_, _, db := startNode(t)
	type account struct {
		Balance big.Int
		Visits  int
	}
	put(t, db, "k", object{"Balance": 100})
	check(t, errorOf(Update(ctx, db, "k", func(a account, _ bool) (account, error) {
		a.Visits++
		return a, nil
	})))
	equal(t, "value", get(t, db, "k"), `{"Balance":100,"Visits":1}`)
}

func TestUpdateRejectsBytesInAnInterface(t *testing.T) {
	t.Parallel()
	_, _, db := startNode(t)
	_, err := Update(ctx, db, "k", func(any, bool) (any, error) { return []byte("a"), nil })
	wantError(t, err, "invalid_argument", ErrRejected)
}

func TestDecodeKeepsNumbersExact(t *testing.T) {
	t.Parallel()
	_, _, db := startNode(t)
	want := object{"id": json.Number("9007199254740993")} // A float64 would round it.
	put(t, db, "k", want)

	var listed, watched object
	entries, err := db.List(ctx, "k")
	check(t, err)
	check(t, entries[0].Decode(&listed))
	equal(t, "listed value", listed, want)

	equal(t, "error", db.Watch(ctx, "k", func(event Event) error {
		if event.Type != EventPut {
			wantError(t, event.Decode(&watched), "invalid_argument", ErrRejected)
			return nil
		}
		check(t, event.Decode(&watched))
		return errCaller
	}), errCaller)
	equal(t, "watched value", watched, want)

	var queried struct{ Value any }
	equal(t, "error", db.WatchQuery(ctx, getOf("k"), func(result Result) error {
		check(t, result.Decode(&queried))
		return errCaller
	}), errCaller)
	equal(t, "result", queried.Value, any(want))
}

func TestDecodeRejectsWhatGetRejects(t *testing.T) {
	t.Parallel()
	text := json.RawMessage(`"AAAA"`)
	for _, decode := range []func(any) error{Entry{Value: text}.Decode, Result{Value: text}.Decode} {
		wantError(t, decode(new(int)), "wrong_type", ErrRejected)
		wantError(t, decode(new([]byte)), "invalid_argument", ErrRejected)
		wantError(t, decode(""), "invalid_argument", ErrRejected)
		check(t, decode(nil))
	}
}
