package raftd

import (
	"encoding/json"
	"math"
	"testing"
	"time"
)

func TestInvalidArgumentsSendNothing(t *testing.T) {
	t.Parallel()
	r, db, _ := startNode(t)
	var errs []error
	for _, key := range []string{"", "a\x00", "\xff"} {
		errs = append(errs,
			errorOf(db.Get(ctx, key, nil)), errorOf(db.Put(ctx, key, 1)), errorOf(db.Delete(ctx, key)),
			errorOf(db.DeletePrefix(ctx, key)), errorOf(db.Touch(ctx, key, time.Second)), errorOf(db.Add(ctx, key, 1)),
			errorOf(Update(ctx, db, key, increment)), errorOf(db.Register(ctx, key, 1)),
			db.Lock(ctx, key, doNothing), db.Watch(ctx, key, ignore[Event]))
		if key != "" {
			errs = append(errs, errorOf(db.List(ctx, key)), errorOf(db.Mirror(ctx, key)), db.WatchPrefix(ctx, key, ignore[Event]))
		}
	}
	cycle := object{}
	cycle["self"] = cycle
	for _, value := range []any{
		math.NaN(), []float64{math.Inf(1)}, make(chan int), cycle, []byte("x"), &[]byte{1}, json.RawMessage("{"),
		"\xff", []string{"\xff"}, object{"\xff": 1}, &struct{ Name any }{"\xff"}, json.RawMessage("\"\xff\""),
	} {
		errs = append(errs,
			errorOf(db.Put(ctx, "k", value)), errorOf(db.Propose(ctx, value, nil)), errorOf(db.Query(ctx, value, nil)),
			errorOf(db.Register(ctx, "k", value)), db.WatchQuery(ctx, value, ignore[Result]))
	}
	for _, result := range []any{"", object{}, (*int)(nil), new([]byte)} {
		errs = append(errs,
			errorOf(db.Get(ctx, "k", result)), errorOf(db.Propose(ctx, 1, result)), errorOf(db.Query(ctx, 1, result)))
	}
	for _, option := range []Option{
		{}, WithTTL(0), WithTTL(10), WithTTL(-time.Second), WithIdempotencyKey(""), WithIdempotencyKey("a\nb"),
		WithStale(), WithWait(0), WithStatus(nil),
	} {
		errs = append(errs, errorOf(db.Put(ctx, "k", 1, option)))
	}
	errs = append(errs,
		errorOf(db.Touch(ctx, "k", 10)), errorOf(db.Get(ctx, "k", nil, IfAbsent())),
		errorOf(Update(ctx, db, "k", increment, WithIdempotencyKey("k"))),
		errorOf(db.Register(ctx, "k", 1, WithTTL(time.Second/2))),
		db.Lock(ctx, "k", doNothing, WithTTL(time.Second/2)), db.Lock(ctx, "k", doNothing, WithWait(-1)))
	for i, err := range errs {
		if err == nil {
			t.Fatalf("call %d has succeeded", i)
		}
		wantError(t, err, "invalid_argument", ErrRejected)
	}
	equal(t, "requests", len(r.requests("")), 0)
}

func TestInvalidConfig(t *testing.T) {
	configs := []Config{{Timeout: 10}, {Timeout: -time.Second}, {Timeout: time.Hour}, {Token: "a\nb"}, {Token: " "}}
	for _, url := range []string{"", "127.0.0.1:1", "ftp://a", "http://", "http://a:x", "http://a:70000", "http://a,http://b", "http://a?b"} {
		configs = append(configs, Config{URLs: []string{url}})
	}
	for _, config := range configs {
		wantError(t, errorOf(New(config)), "invalid_argument", ErrRejected)
	}
}

func TestDefaults(t *testing.T) {
	db := connect(t, Config{})
	var urls []string
	for i := range db.pool.nodes {
		urls = append(urls, db.pool.nodes[i].Load().url.String())
	}
	equal(t, "URLs", urls, []string{"http://127.0.0.1:8001", "http://127.0.0.1:8002", "http://127.0.0.1:8003"})
	equal(t, "timeout", db.timeout, 30*time.Second)
}

func TestDefaultsComeFromTheEnvironment(t *testing.T) {
	r := startRig(t, object{"count": 1})
	t.Setenv("RAFTD_URLS", r.deadURL()+","+r.deadURL()+" "+r.Proxied[0]+"/")
	t.Setenv("RAFTD_TOKEN", "secret\n")
	db := connect(t, Config{})
	equal(t, "connections of a new client", r.connections(), 0)
	put(t, db, "k", 1)
	equal(t, "header", r.requests("")[0].Headers["authorization"], "Bearer secret")
}
