package raftd

import (
	"context"
	"errors"
	"os"
	"time"
)

const (
	// maxRound limits a round of a waiter, after which it notices a frozen node.
	maxRound = 2500 * time.Millisecond

	// firstRound fits into the grace of an ordinary attempt.
	firstRound = 250 * time.Millisecond

	// roundPause follows a round that has ended early, and doubles with each
	// further one.
	roundPause = 50 * time.Millisecond

	// maxWaiters is the number of a client's waiters for one lock that wait at
	// the cluster. Each has a connection.
	maxWaiters = 4
)

// Lock waits for a lock, and holds it until work returns or panics. The name is
// a key, which nothing else may write. The lock excludes those of the other
// clients and of raftctl. Waiters get it in order of arrival. It is not
// reentrant.
//
// Nothing interrupts work, so it must stop when held ends. That happens with
// ctx, when the client is closed, and when the lock is lost. A process can
// freeze just after such a check, so pass fence to the systems that work writes
// to. It is the key's version, and higher for each later holder. After a freeze,
// held ends at once, but a context that is derived from it a moment later.
//
// Lock returns the error of work. If the lock was lost, it returns
// [ErrLockLost] instead, with the reason in its text. If it fails to acquire
// the lock, its error is an [ErrRejected], and work is not called. If an outage
// prevents the deletion of the key, that remains until it expires.
//
// It takes the options [WithTTL], by default 10 s, and [WithWait]. By default
// it waits for other holders forever, and the client's timeout limits only each
// of its requests.
func (c *Client) Lock(ctx context.Context, name string, work func(held context.Context, fence uint64) error, opts ...Option) (err error) {
	o, err := parseKeyCall("Lock", name, opts, optionTTL, optionWait)
	if err != nil {
		return err
	}
	wait := forever
	if o.wait != nil {
		wait = *o.wait
	}
	l, err := c.newLease(name, newHolder(), o.ttl)
	if err != nil {
		return err
	}
	if !c.pool.retain() {
		return clientClosed()
	}
	defer c.pool.release()

	a := acquisition{lease: l, scope: scope{ctx, c.closed}, wait: newBudget(wait)}
	if err := a.run(); err != nil {
		l.delete() // If this fails, too, the key expires.
		return asRejection(err)
	}
	h := startHold(ctx, l, a.cluster)
	defer func() {
		if reason := h.release(); reason != "" {
			err = lockLost(name, reason, err)
		}
	}()
	if h.isLost() {
		return nil // The release reports the loss.
	}
	return work(h, a.fence)
}

// newHolder returns a unique value for the key of a lock, as raftctl writes it.
func newHolder() any {
	host, _ := os.Hostname() // It only helps people to find the holder.
	return map[string]any{"host": host, "pid": os.Getpid(), "id": randomID()}
}

// lockLost wraps no other error. That of the work is often context.Canceled,
// which callers ignore, and that of a renewal would also match ErrRejected.
func lockLost(name, reason string, workErr error) error {
	err := newError(ErrLockLost, "lock_lost", "the lock %q was lost before its release: %s", name, reason)
	if workErr != nil && !errors.Is(workErr, context.Canceled) {
		err.Detail += "; its work has failed: " + workErr.Error()
	}
	return err
}

// An acquisition is the wait for a lock.
type acquisition struct {
	*lease
	scope scope
	wait  budget

	cluster   *cluster // the cluster that has granted the lock
	checked   bool     // whether a read has found that the key is a lock
	outage    error    // the error of the last round
	earlyEnds int      // the number of consecutive rounds that have ended early
}

// run returns nil once the caller holds the lock. It waits in rounds, and keeps
// its place at the leader from one to the next. Only the first fails in an
// outage, and none keeps other calls waiting.
func (a *acquisition) run() error {
	if err := a.waitFirstRound(); err != nil {
		return err
	}
	if acquired, err := a.confirm(); acquired || err != nil {
		return err
	}
	leave, _ := a.client.lockTurns.await(a.scope, a.key, a.wait.left())
	defer leave()
	for left := a.wait.left(); left > 0; left = a.wait.left() {
		// A round is shorter than the renewal interval, so the new key needs no
		// renewal.
		if err := a.waitRound(shorter(left, shorter(a.ttl/4, maxRound))); err != nil {
			return err
		}
		if acquired, err := a.confirm(); acquired || err != nil {
			return err
		}
	}
	if a.outage != nil {
		return a.outage
	}
	holder, err := a.readHolder(a.client.newCall(a.scope.ctx))
	if err != nil {
		return err
	}
	return newError(ErrLocked, "locked", "the lock %q is held by %s", a.key, holder)
}

// try sets the fence if it creates the key, and otherwise clears it.
func (a *acquisition) try(c call) (err error) {
	a.cluster = c.cluster
	a.fence, err = a.create(c, false)
	return err
}

// waitFirstRound only tries if the client has many first rounds.
func (a *acquisition) waitFirstRound() error {
	c := a.client.newCall(a.scope.ctx)
	leave, mayWait := a.client.lockTurns.await(a.scope, "", 0)
	defer leave()
	if mayWait {
		c.queue = nil
		c.wait = shorter(a.wait.left(), shorter(c.budget.leftWithin(a.scope.ctx)/4, firstRound))
	}
	c.wait = longer(c.wait, time.Millisecond)
	return a.try(c)
}

// waitRound sets the fence if the waiter's turn comes. An outage only ends the
// round.
func (a *acquisition) waitRound(wait time.Duration) error {
	round := newBudget(wait)
	a.undoTimeout = firstAttemptTimeout // A wait ends quickly, even in an outage.
	c := a.client.newCall(a.scope.ctx)
	c.queue, c.budget = nil, newBudget(firstAttemptTimeout)
	var err error
	if !a.checked { // Only once, since the waiter can be passed over meanwhile.
		_, err = a.readHolder(c)
		a.checked = err == nil
	}
	if a.fence = 0; err == nil {
		c.wait, c.attemptTimeout = wait, wait+firstAttemptTimeout
		c.budget = newBudget(c.attemptTimeout)
		err = a.try(c)
	}
	if a.outage = err; err == nil && a.fence != 0 {
		return nil
	}
	if err != nil && !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrUnknownOutcome) && !hasCode(err, "wrong_cluster") {
		return err
	}
	if left := round.left(); left > 0 {
		a.scope.sleep(shorter(left, double(roundPause, a.earlyEnds)))
		a.earlyEnds++
	} else {
		a.earlyEnds = 0
	}
	if end := a.scope.err(); end != nil {
		return end
	}
	return nil
}

// confirm reports whether the last try has acquired the lock. It renews an old
// key, because a retry reports success even if the key has expired since.
func (a *acquisition) confirm() (acquired bool, err error) {
	c := a.client.newCall(a.scope.ctx)
	c.cluster = a.cluster
	for a.fence != 0 && a.age() >= a.renewalInterval() {
		if owned, err := a.renew(c, true); !owned {
			return false, err
		}
	}
	return a.fence != 0, nil
}

// readHolder returns the value of the key. It fails if that is not a lock.
func (a *acquisition) readHolder(c call) (string, error) {
	var holder getResult
	if _, err := c.query(getQuery(a.key), false, &holder); err != nil || !holder.Found {
		return "another client", err
	}
	if holder.Expires == nil {
		return "", newError(ErrRejected, "not_a_lock",
			"the key %q never expires, so it is not a lock; choose another name", a.key)
	}
	return string(holder.Value), nil
}
