package raftd

import (
	"context"
	"math"
	"time"
)

// forever is a time that never runs out.
const forever = time.Duration(math.MaxInt64)

// A scope has the two events that interrupt a call: the end of its context, and
// the closing of the client.
type scope struct {
	ctx    context.Context
	closed *trigger
}

// err returns the error of an interrupted call, or nil.
func (s scope) err() *Error {
	if s.closed.fired() {
		return clientClosed()
	}
	switch err := s.ctx.Err(); err {
	case nil:
		return nil
	case context.DeadlineExceeded:
		return &Error{Code: "timeout", Detail: err.Error(), class: ErrUnavailable, cause: err}
	default:
		return &Error{Code: "canceled", Detail: err.Error(), class: ErrRejected, cause: err}
	}
}

// sleep returns after d, or when the call is interrupted.
func (s scope) sleep(d time.Duration) {
	s.acquire(nil, d)
}

// acquire takes a place in sem. It reports whether it got one within d, and
// before the call was interrupted.
func (s scope) acquire(sem semaphore, d time.Duration) bool {
	select {
	case sem <- struct{}{}:
		return true
	default:
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case sem <- struct{}{}:
		return true
	case <-timer.C:
	case <-s.ctx.Done():
	case <-s.closed.done:
	}
	return false
}

// A semaphore admits as many holders as its capacity, in the order of arrival.
type semaphore chan struct{}

func (sem semaphore) release() {
	<-sem
}
