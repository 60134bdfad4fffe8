package raftd

import (
	"context"
	"net/http"
	"time"
)

const (
	minPause = 20 * time.Millisecond
	maxPause = time.Second

	maxAttemptTimeout = time.Minute

	// minGrace is the least time that a response gets after a node's timeout.
	minGrace = 100 * time.Millisecond

	// maxReserve limits the last fifth of a call, in which no node works on it.
	// A node's rejection then arrives in time, and the outcome is not unknown.
	maxReserve = 250 * time.Millisecond
)

// firstAttemptTimeout is the time that a node may work on a request. It doubles
// with each round of the nodes. Tests lengthen it.
var firstAttemptTimeout = 2 * time.Second

// A budget is the time that a call may take.
type budget struct {
	start   instant
	timeout time.Duration
}

func newBudget(timeout time.Duration) budget {
	return budget{now(), timeout}
}

// left counts a suspension, after which a retry could find its idempotency key
// expired.
func (b budget) left() time.Duration {
	return b.timeout - b.start.age()
}

// leftWithin returns the time until the budget or the context runs out.
func (b budget) leftWithin(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return shorter(b.left(), time.Until(deadline))
	}
	return b.left()
}

// An attempt is one request to one node.
type attempt struct {
	node    *node
	timeout time.Duration // how long the node may work on the request
	silence time.Duration // how long the client waits for each part of the response
	budget  budget        // ends even a response that is arriving
}

// A retry chooses the node, the timeout and the pause of each attempt.
type retry struct {
	scope        scope
	pool         *pool
	budget       budget
	fixedTimeout time.Duration // if not 0, the timeout of each attempt and the longest pause

	reserve    time.Duration
	position   int
	node       *node // that of the last attempt
	failures   int
	retryAfter time.Duration // the longest Retry-After of this round
	untrusted  map[int]bool  // the positions of the nodes with a bad certificate
	cause      *failure      // the failure that best explains a timeout
}

func newRetry(s scope, p *pool, b budget, fixedTimeout time.Duration) retry {
	r := retry{scope: s, pool: p, budget: b, fixedTimeout: fixedTimeout, position: int(p.first.Load())}
	r.reserve = shorter(r.left()/5, maxReserve)
	return r
}

func (r *retry) left() time.Duration {
	return r.budget.leftWithin(r.scope.ctx)
}

// next returns the next attempt, or the error that ends the call.
func (r *retry) next() (attempt, *Error) {
	timeout := r.left() - r.reserve
	if timeout <= 0 {
		// If the context has the earlier deadline, its error must end the call.
		r.scope.sleep(r.budget.left())
	}
	if timeout <= 0 || r.scope.err() != nil {
		return attempt{}, r.endError()
	}
	if r.fixedTimeout > 0 {
		timeout = shorter(timeout, r.fixedTimeout)
	} else {
		timeout = shorter(timeout, double(firstAttemptTimeout, r.failures/len(r.pool.nodes)))
	}
	timeout = shorter(timeout, maxAttemptTimeout)
	silence := timeout + longer(timeout/4, minGrace)
	r.node = r.pool.nodes[r.position].Load()
	return attempt{r.node, timeout, silence, r.budget}, nil
}

// endError returns the error of a call that was interrupted, or has no time
// left.
func (r *retry) endError() *Error {
	return explainEnd(r.scope, r.cause)
}

// explainEnd returns the error of a call that was interrupted, or has no time
// left. A timeout gets the code of cause, unless that is nil.
func explainEnd(s scope, cause *failure) *Error {
	err := s.err()
	if err == nil {
		err = newError(ErrUnavailable, "timeout", "the call has timed out")
	}
	if err.class == ErrUnavailable && cause != nil {
		err.Code, err.Detail, err.Status = cause.code, cause.detail, cause.status
	}
	return err
}

// canceled reports whether the call was ended from outside. A deadline does not
// count, because a silent node may have used up the time.
func (r *retry) canceled() bool {
	return r.scope.closed.fired() || r.scope.ctx.Err() == context.Canceled
}

// isFinal records a failure of the present node, and reports whether no other
// attempt can succeed.
func (r *retry) isFinal(f *failure) bool {
	if f.code == "bad_certificate" {
		if r.untrusted == nil {
			r.untrusted = make(map[int]bool)
		}
		r.untrusted[r.position] = true
	}
	return !f.transient() || len(r.untrusted) == len(r.pool.nodes)
}

// advance leaves the node that has failed, and returns the pause before the
// next attempt.
func (r *retry) advance(f *failure) time.Duration {
	// An attempt that the end of the call has cut short explains nothing.
	if r.cause == nil || (f.rank() >= r.cause.rank() && (f.rank() > 0 || r.left() > 0)) {
		r.cause = f
	}
	// New connections would add to an overload, and a node may well be slower
	// than a very short call.
	tooShort := r.left() <= r.reserve && r.budget.start.age() < minGrace
	if f.status != http.StatusTooManyRequests && !tooShort {
		r.pool.discard(r.position, r.node)
	}
	r.position = r.pool.leave(r.position)
	r.failures++
	r.retryAfter = longer(r.retryAfter, f.retryAfter)
	pause := choosePause(r.failures)
	if r.failures%len(r.pool.nodes) == 0 {
		pause = longer(pause, r.retryAfter)
		r.retryAfter = 0
	}
	if r.fixedTimeout > 0 {
		pause = shorter(pause, r.fixedTimeout)
	}
	return shorter(pause, r.budget.left())
}

// abandon makes later calls start at the next node, unless the call was canceled
// at once. Otherwise callers that always cancel before an attempt times out
// would never leave a silent node.
func (r *retry) abandon() {
	if r.budget.start.age() >= minGrace {
		r.pool.leave(r.position)
	}
}

// leaveSilentNode leaves the present node if its attempt was the first, and has
// outlasted the call. After a failure, the present node may not have been tried.
func (r *retry) leaveSilentNode() {
	if r.cause != nil {
		return
	}
	n := r.pool.nodes[r.position].Load()
	r.pool.discard(r.position, n)
	r.pool.leave(r.position)
	r.cause = connectionFailure(n, errSilent, true)
}

// renew starts over at the present node, and without a time limit, after a
// stream has worked there.
func (r *retry) renew() {
	r.budget = newBudget(forever)
	r.failures = 0
	r.cause = nil
}

// choosePause returns a random pause that grows with the number of failures.
func choosePause(failures int) time.Duration {
	return jitter(shorter(double(minPause, failures), maxPause))
}

// double returns d after n doublings. It stops at 10, which exceeds all limits.
func double(d time.Duration, n int) time.Duration {
	if n > 10 {
		n = 10
	}
	return d << n
}
