package raftd

import (
	"context"
	"errors"
	"sync"
	"time"
)

// A hold is a lock from its acquisition to its release. It is also the context
// of the lock's work.
type hold struct {
	context.Context
	cancel context.CancelFunc

	lease   *lease
	cluster *cluster

	// Unlike the work's context, renewing ends only at the loss or the release.
	// So work that is still cleaning up keeps the lock.
	renewing     context.Context
	stopRenewing context.CancelFunc
	background   sync.WaitGroup

	// The result of the renewal that has failed, valid once background is done.
	renewalErr *Error
	keyGone    bool
}

// startHold keeps a lock that the given cluster has just granted.
func startHold(ctx context.Context, l *lease, cl *cluster) *hold {
	h := &hold{lease: l, cluster: cl}
	h.Context, h.cancel = l.client.closed.withCancel(ctx)
	h.renewing, h.stopRenewing = context.WithCancel(context.Background())
	h.background.Add(2)
	go func() {
		defer h.background.Done()
		h.keepRenewing()
		h.end()
	}()
	go func() { // A renewal that is stuck must not delay the signal.
		defer h.background.Done()
		pollUntil(h.renewing, h.left)
		h.end()
	}()
	return h
}

// Done reads the clocks first, so that it is right even in a process that has
// just thawed, before any timer has fired.
func (h *hold) Done() <-chan struct{} {
	h.isLost()
	return h.Context.Done()
}

// Err reads the clocks first, as Done does.
func (h *hold) Err() error {
	h.isLost()
	return h.Context.Err()
}

// String keeps package fmt from reading fields that other goroutines write.
func (h *hold) String() string {
	return "raftd.Lock(" + h.lease.key + ")"
}

// left returns how long the lock can be relied on without another renewal.
func (h *hold) left() time.Duration {
	if h.clusterReplaced() {
		return 0
	}
	return h.lease.ttl/5*4 - h.lease.age()
}

func (h *hold) clusterReplaced() bool {
	return h.lease.client.cluster.Load() != h.cluster
}

// isLost ends the hold if its time is over, and reports whether it has ended.
func (h *hold) isLost() bool {
	if h.left() <= 0 {
		h.end()
	}
	return h.renewing.Err() != nil
}

// end stops the renewals first, so that the loss is recorded when the work sees
// it.
func (h *hold) end() {
	h.stopRenewing()
	h.cancel()
}

// keepRenewing returns when a renewal has failed, or the hold has ended.
func (h *hold) keepRenewing() {
	l := h.lease
	untilDue := func() time.Duration { return l.renewalInterval() - l.age() }
	for pollUntil(h.renewing, untilDue) {
		c := l.newCall(renewalContext{h.renewing, h}, h.left())
		c.cluster = h.cluster
		if owned, err := l.renew(c, false); !owned {
			h.keyGone = err == nil
			errors.As(err, &h.renewalErr)
			return
		}
	}
}

// A renewalContext reports the end of a hold's time as a deadline. The error of
// the renewal then has the failure of the nodes, which a cancellation omits.
type renewalContext struct {
	context.Context
	hold *hold
}

// Err returns context.DeadlineExceeded if the hold has run out of time.
func (c renewalContext) Err() error {
	err := c.Context.Err()
	if err != nil && c.hold.left() <= 0 {
		return context.DeadlineExceeded
	}
	return err
}

// release deletes the key. If the lock was lost before, it returns the reason,
// and otherwise "".
func (h *hold) release() (reason string) {
	lost := h.isLost()
	h.end()
	h.background.Wait()
	owned, err := h.lease.delete()
	// If the key cannot have expired yet, another client has changed it.
	takenAway := err == nil && !owned && h.lease.age() < h.lease.ttl
	switch e := h.renewalErr; {
	case h.clusterReplaced():
		return "another cluster has replaced the one that granted it"
	case takenAway || (lost && h.keyGone):
		return "its key has expired, or another client has changed it"
	case !lost:
		return ""
	case e == nil || e.Code == "timeout" || e.Code == "canceled":
		return "it was not renewed in time"
	case errors.Is(e, ErrUnavailable):
		return "it was not renewed in time: " + e.Code + ": " + e.Detail
	default:
		return "its renewal has failed: " + e.Code + ": " + e.Detail
	}
}
