package raftd

import (
	"context"
	"testing"
	"time"
)

func register(t *testing.T, c *Client, key string, value any, ttl time.Duration) *Registration {
	t.Helper()
	first, cancel := context.WithCancel(ctx)
	defer cancel()
	registration, err := c.Register(first, key, value, WithTTL(ttl))
	check(t, err)
	return registration
}

func TestRegistrationIsRenewedWithoutAChangeAndDeletedAtTheEnd(t *testing.T) {
	r, db, direct := startNode(t)
	put(t, direct, "k", "predecessor")
	value := object{"port": 1}
	registration := register(t, db, "k", value, longTTL)
	before, err := direct.List(ctx, "")
	check(t, err)
	value["port"] = 2
	await(t, "two renewals", func() bool {
		suspend(longTTL / 10)
		return len(r.requests("touch")) >= 2
	})
	after, err := direct.List(ctx, "")
	check(t, err)
	equal(t, "entries", after, before)
	equal(t, "value", get(t, direct, "k"), `{"port":1}`)
	check(t, registration.Close())
	check(t, registration.Close())
	equal(t, "value", get(t, direct, "k"), absent)
}

func TestRegistrationReturnsAfterAnOutageAndInAnotherCluster(t *testing.T) {
	t.Parallel()
	r, db, direct := startNode(t)
	register(t, db, "k", 1, 2*time.Second)
	r.fault(reject(503, "no_leader"), always)
	await(t, "the key to expire", func() bool { return get(t, direct, "k") == absent })
	r.do("clear")
	await(t, "the key to return", func() bool { return get(t, direct, "k") == "1" })
	r.do("replace_cluster")
	other := connect(t, Config{URLs: r.URLs})
	await(t, "the key in the new cluster", func() bool { return get(t, other, "k") == "1" })
}

func TestRegistrationLeavesTheKeyOfASuccessorAlone(t *testing.T) {
	t.Parallel()
	r, db, direct := startNode(t)
	registration := register(t, db, "k", "old", 3*time.Second)
	put(t, direct, "k", "new")
	r.awaitRequests("absent", 2)
	check(t, registration.Close())
	equal(t, "value", get(t, direct, "k"), `"new"`)
}

func TestFailedRegistrationLeavesNoKey(t *testing.T) {
	t.Parallel()
	r, db, direct := startNode(t)
	r.fault(loseResponse)
	r.fault(reject(507, "storage_full"))
	wantError(t, errorOf(db.Register(ctx, "k", 1, WithTTL(longTTL))), "storage_full", ErrUnknownOutcome)
	equal(t, "value", get(t, direct, "k"), absent)
}
