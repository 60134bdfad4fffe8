package raftd

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"time"
)

const (
	defaultLeaseTTL = 10 * time.Second
	minLeaseTTL     = time.Second
)

// A lease is a key that expires unless its owner renews it: the common part of
// locks and registrations. It renews and deletes the key only while that has
// its value.
type lease struct {
	client *Client
	key    string
	value  json.RawMessage
	ttl    time.Duration

	renewed      atomic.Pointer[instant] // when the successful creation or the last successful renewal was sent
	fence        uint64                  // the version of a lock's key, once acquired; 0 for a registration
	created      bool                    // whether a creation has succeeded
	unsettled    string                  // the idempotency key of a creation that may still arrive
	creationSent instant                 // when the idempotency key of the last creation was first sent
	undoTimeout  time.Duration           // the timeout of the deletion after an unsettled creation
}

// newLease sends nothing. A ttl of 0 means the default.
func (c *Client) newLease(key string, value any, ttl time.Duration) (*lease, error) {
	if ttl == 0 {
		ttl = defaultLeaseTTL
	}
	if err := checkTTL(ttl, minLeaseTTL); err != nil {
		return nil, err
	}
	text, err := encode(value)
	if err != nil {
		return nil, err
	}
	return &lease{client: c, key: key, value: text, ttl: ttl, undoTimeout: c.timeout}, nil
}

// renewalInterval returns the age at which a renewal is due.
func (l *lease) renewalInterval() time.Duration {
	return l.ttl / 3
}

// attemptTimeout is short, so that a frozen node leaves time to try the others.
func (l *lease) attemptTimeout() time.Duration {
	return l.ttl / 6
}

// age returns the time since the last successful renewal was sent.
func (l *lease) age() time.Duration {
	if renewed := l.renewed.Load(); renewed != nil {
		return renewed.age()
	}
	return forever
}

// newCall returns a call that waits for no other, and goes on after the client
// is closed.
func (l *lease) newCall(ctx context.Context, timeout time.Duration) call {
	c := l.client.newCall(ctx)
	c.scope.closed = l.client.pool.closed
	c.budget = newBudget(timeout)
	c.queue = nil
	return c
}

// create writes the key, and returns its version. Unless it may overwrite, it
// returns 0 if the key exists, and still does after the call's wait. With a
// wait, it repeats an unsettled creation with its idempotency key, so that at
// most one can still arrive.
func (l *lease) create(c call, overwrite bool) (modified uint64, err error) {
	command := setCommand(l.key, l.value, l.ttl)
	idempotencyKey := l.unsettled
	if idempotencyKey == "" || c.wait == 0 {
		idempotencyKey, l.creationSent = randomID(), now()
	}
	if overwrite {
		modified, err = c.propose(command, idempotencyKey, nil)
	} else {
		modified, err = c.proposeIf(command, 0, idempotencyKey)
	}
	switch {
	case err == nil:
		sent := l.creationSent
		l.renewed.Store(&sent)
		l.created, l.unsettled = true, ""
	case errors.Is(err, ErrConflict): // The log has this result.
		l.unsettled = ""
	case !errors.Is(err, ErrRejected):
		l.unsettled = idempotencyKey
	}
	if hasCode(err, "condition_failed") {
		return 0, nil
	}
	return modified, err
}

// renew reports whether the key still had the value, and a lock's fence. It
// sends no idempotency key, so that a retry renews the key again.
//
// In the foreground, it has the attempts of any other call, because a frozen
// node could use up the caller's timeout.
func (l *lease) renew(c call, foreground bool) (owned bool, err error) {
	c.queue = nil
	if !foreground {
		c.attemptTimeout = l.attemptTimeout()
	}
	sent := now()
	var result txnResult
	if err := c.proposeRepeatable(touchCommand(l.key, l.ttl).ifValue(l.value, l.fence), &result); err != nil {
		return false, err
	}
	if result.Succeeded {
		l.renewed.Store(&sent)
	}
	return result.Succeeded, nil
}

// delete reports whether the key still had the value. It gives up after the
// time to live, since the key has expired by then.
func (l *lease) delete() (owned bool, err error) {
	if !l.created && l.unsettled == "" {
		return false, nil
	}
	timeout := l.client.timeout
	if l.unsettled != "" {
		timeout = l.undoTimeout
	}
	c := l.newCall(context.Background(), shorter(l.ttl, timeout))
	c.queue = l.client.releases
	c.attemptTimeout = shorter(l.attemptTimeout(), firstAttemptTimeout)
	command := deleteCommand(l.key).ifValue(l.value, 0)
	var result txnResult
	if l.unsettled != "" {
		// The deletion may overtake the creation. With the same idempotency
		// key, the cluster rejects the later of the two.
		_, err := c.propose(command, l.unsettled, &result)
		if err == nil || c.budget.left() <= 0 {
			return result.Succeeded, err
		}
	}
	_, err = c.propose(command, "", &result)
	return result.Succeeded, err
}
