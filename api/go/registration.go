package raftd

import (
	"context"
)

// A Registration is a key that lives as long as its process.
type Registration struct {
	cancel context.CancelFunc
	ended  chan struct{} // closed after the deletion
	err    error         // the error of the deletion
}

// Register stores a key, and renews it in the background until the registration
// or the client is closed. The context limits only the first write. After any
// error, it is safe to call Register again.
//
// If the key expires, as in a long outage, the registration creates it again.
// It leaves the key alone while that has another value, and reports no errors
// of its renewals.
//
// It takes the option [WithTTL], by default 10 s.
func (c *Client) Register(ctx context.Context, key string, value any, opts ...Option) (*Registration, error) {
	o, err := parseKeyCall("Register", key, opts, optionTTL)
	if err != nil {
		return nil, err
	}
	l, err := c.newLease(key, value, o.ttl)
	if err != nil {
		return nil, err
	}
	if err := c.addTask(); err != nil {
		return nil, err
	}
	if _, err := l.create(c.newCall(ctx), true); err != nil {
		defer c.tasks.Done()
		l.delete() // If this fails, too, the key expires.
		return nil, err
	}

	renewing, cancel := c.closed.withCancel(context.Background())
	r := &Registration{cancel: cancel, ended: make(chan struct{})}
	go func() {
		defer c.tasks.Done()
		keepRegistered(renewing, l)
		_, r.err = l.delete()
		close(r.ended)
	}()
	return r, nil
}

// Close stops the renewals, and deletes the key unless it has another value by
// now. If the deletion fails, Close returns its error, and the key expires.
// Close may be called again.
func (r *Registration) Close() error {
	r.cancel()
	<-r.ended
	return r.err
}

// keepRegistered renews the key until ctx ends. It goes on after any error,
// because even a rejection may pass, as after a restore or with a full disk.
func keepRegistered(ctx context.Context, l *lease) {
	pause := newBudget(l.renewalInterval())
	for pollUntil(ctx, pause.left) {
		if owned, err := l.renew(l.newCall(ctx, l.ttl), false); err == nil && !owned {
			l.create(l.newCall(ctx, l.client.timeout), false)
		}
		pause = newBudget(l.renewalInterval())
	}
}
