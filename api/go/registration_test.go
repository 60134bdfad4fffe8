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
