package raftd

import (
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
