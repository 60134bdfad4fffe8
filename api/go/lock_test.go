package raftd

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A holder is a call of Lock whose work lasts until its release.
type holder struct {
	held    context.Context
	fence   uint64
	release func() error // returns the error of Lock
}

// holdLock returns once it holds a lock. The test's end releases it.
func holdLock(t *testing.T, ctx context.Context, c *Client, name string, opts ...Option) *holder {
	t.Helper()
	h := new(holder)
	acquired, done, ended := make(chan error, 2), make(chan struct{}), make(chan struct{})
	var err error
	go func() {
		defer close(ended)
		err = c.Lock(ctx, name, func(held context.Context, fence uint64) error {
			h.held, h.fence = held, fence
			acquired <- nil
			<-done
			return held.Err()
		}, opts...)
		acquired <- fmt.Errorf("the work has not run: %v", err)
	}()
	var once sync.Once
	h.release = func() error {
		once.Do(func() { close(done) })
		<-ended
		return err
	}
	check(t, receive(t, acquired))
	t.Cleanup(func() { h.release() })
	return h
}

// wantLoss checks that err matches only ErrLockLost, and gives the reason.
func wantLoss(t *testing.T, err error, reason string) {
	t.Helper()
	if e := wantError(t, err, "lock_lost", ErrLockLost); !strings.Contains(e.Detail, reason) {
		t.Fatalf("got the error %q, want the reason %q", err, reason)
	}
}

func mustNotRun(context.Context, uint64) error {
	panic("the work runs without the lock")
}

func TestLockIsReleasedHoweverItsWorkEnds(t *testing.T) {
	t.Parallel()
	_, db, _ := startNode(t)
	var last context.Context
	for _, want := range []error{nil, errCaller} {
		equal(t, "error", db.Lock(ctx, "l", func(held context.Context, fence uint64) error {
			modified, err := db.Get(held, "l", nil)
			check(t, err)
			equal(t, "fence", fence, modified)
			last = held
			return want
		}), want)
		equal(t, "key", get(t, db, "l"), absent)
		equal(t, "context after the release", last.Err(), context.Canceled)
	}
	defer func() {
		equal(t, "panic", recover(), any(errCaller))
		equal(t, "key", get(t, db, "l"), absent)
	}()
	db.Lock(ctx, "l", func(context.Context, uint64) error { panic(errCaller) })
}

func TestWaitForALockOutlastsTheTimeoutAndEndsWithItsContext(t *testing.T) {
	r, db, direct := startNode(t)
	put(t, direct, "l", "other", WithTTL(longTTL))
	canceled, cancel := context.WithCancel(ctx)
	defer cancel()
	result := start(func() error { return db.Lock(canceled, "l", mustNotRun, WithTTL(time.Second)) })
	r.awaitRequests("absent", 2)
	for i := 0; i < 4; i++ { // Together, these exceed the timeout.
		suspend(defaultTimeout / 3)
		r.awaitRequests("absent", len(r.requests("absent"))+2)
	}
	cancel()
	wantError(t, receive(t, result), "canceled", ErrRejected, context.Canceled)
}

func TestRenewalsOutliveTheContext(t *testing.T) {
	r, db, direct := startNode(t)
	canceled, cancel := context.WithCancel(ctx)
	h := holdLock(t, canceled, db, "l", WithTTL(12*time.Second))
	cancel()
	equal(t, "context of the work", h.held.Err(), context.Canceled)
	suspend(4 * time.Second)
	r.awaitRequests("touch", 1)
	wantError(t, direct.Lock(ctx, "l", mustNotRun, WithWait(0)), "locked", ErrLocked)
	equal(t, "error", h.release(), context.Canceled)
	equal(t, "key", get(t, db, "l"), absent)
}

func TestSuspensionLosesTheLockAtFourFifths(t *testing.T) {
	for _, isLost := range []func(context.Context) bool{
		func(held context.Context) bool { return held.Err() != nil },
		func(held context.Context) bool { return isClosed(held.Done()) },
	} {
		r, db, _ := startNode(t)
		h := holdLock(t, ctx, db, "l", WithTTL(longTTL))
		r.fault(matching("touch"), holdRequest)
		suspend(longTTL * 40 / 100)
		r.awaitRequests("touch", 1)
		suspend(longTTL * 30 / 100) // The time counts from the request, not from this late response.
		r.do("clear")
		await(t, "the renewal", func() bool { return h.held.(*hold).lease.age() < longTTL/2 })
		r.fault(matching("touch"), holdRequest, always)
		suspend(longTTL * 45 / 100)
		equal(t, "lost at 75 %", isLost(h.held), false)
		suspend(longTTL * 5 / 100)
		equal(t, "lost at 80 %", isLost(h.held), true)
		wantLoss(t, h.release(), "not renewed in time")
	}
}

func TestRejectedRenewalLosesTheLock(t *testing.T) {
	_, db, direct := startNode(t)
	err := db.Lock(ctx, "l", func(held context.Context, _ uint64) error {
		derived, cancel := context.WithCancel(held)
		defer cancel()
		put(t, direct, "l", "other")
		suspend(longTTL / 3)
		receive(t, derived.Done())
		return errCaller
	}, WithTTL(longTTL))
	wantLoss(t, err, "another client has changed it; its work has failed: "+errCaller.Error())
	equal(t, "value", get(t, db, "l"), `"other"`)
}

func TestLossNamesABadCertificate(t *testing.T) {
	r := startRig(t, object{"count": 1, "tls": true})
	var expired atomic.Bool
	config := r.trust()
	config.Time = func() time.Time {
		if expired.Load() {
			return time.Now().AddDate(100, 0, 0)
		}
		return time.Now()
	}
	h := holdLock(t, ctx, connect(t, Config{URLs: r.URLs, TLS: config}), "l", WithTTL(longTTL))
	expired.Store(true)
	r.doAt("kill", 0) // Only a new connection checks the certificate.
	r.do("heal")
	suspend(longTTL / 3)
	receive(t, h.held.Done())
	wantLoss(t, h.release(), "its renewal has failed: bad_certificate: ")
}

func TestInterruptedAcquisitionIsReleased(t *testing.T) {
	t.Parallel()
	r, db, direct := startNode(t)
	r.fault(matching("absent"), staySilent, always)
	canceled, cancel := context.WithCancel(ctx)
	defer cancel()
	result := start(func() error { return db.Lock(canceled, "l", mustNotRun, WithTTL(longTTL)) })
	await(t, "the key", func() bool { return get(t, direct, "l") != absent })
	cancel()
	wantError(t, receive(t, result), "canceled", ErrRejected, context.Canceled)
	equal(t, "key", get(t, direct, "l"), absent)
}
