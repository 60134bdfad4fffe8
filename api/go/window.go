package raftd

import (
	"container/list"
	"math"
	"sync"
	"time"
)

const (
	// largeWrite is the size in bytes up to which a write is not limited.
	largeWrite = 16 << 10

	initialLimit = 1 << 20

	// promptDuration is half of a first attempt. A shorter success is prompt.
	promptDuration = time.Second

	// targetDuration is what late successes scale the limit towards, so that
	// attempts become prompt again.
	targetDuration = 750 * time.Millisecond

	// stallDivisor divides a call's timeout to give its stall timeout.
	stallDivisor = 6
)

// A window limits the bytes of large writes in progress to what the link
// carries in about a second. If more shared a slow link, all would time out
// together, and begin again. The other clients have the same rules.
//
// A slow cluster resembles a full link, but sending less does not help there.
// So a write stops waiting once no attempt has been prompt for a sixth of its
// timeout.
//
// The oldest write may begin an attempt, and so may those that end within the
// limit.
type window struct {
	mu     sync.Mutex
	limit  float64   // in bytes
	demand float64   // the sum of the places' sizes
	places list.List // of *place, oldest first

	// stallBegan is the end of the last prompt attempt, or the time at which
	// the window ceased to be empty.
	stallBegan time.Time
}

// A place belongs to one write, which keeps it between its attempts. After a
// quick failure, which the link has not caused, the write gives it up, so that
// its retries hold up no other. A nil place is that of any other request: it
// never waits, and records nothing.
type place struct {
	window       *window
	size         float64
	stallTimeout time.Duration
	element      *list.Element // nil while the place is given up; guarded by window.mu
	waiting      semaphore     // full until the limit admits the write, and then nil; guarded by window.mu
}

func newWindow() *window {
	return &window{limit: initialLimit}
}

// join returns the last place, for a call with the given timeout. The caller
// must leave it.
func (w *window) join(size int, timeout time.Duration) *place {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &place{window: w, size: float64(size), stallTimeout: timeout / stallDivisor}
	w.add(p)
	return p
}

// add appends a place, unless the window has it. The caller holds w.mu.
func (w *window) add(p *place) {
	if w.places.Len() == 0 {
		w.limit = math.Max(w.limit, initialLimit)
		w.stallBegan = time.Now()
	}
	if p.element == nil {
		p.element = w.places.PushBack(p)
		w.demand += p.size
	}
}

// remove drops a place, if the window has it. The caller holds w.mu.
func (w *window) remove(p *place) {
	if p.element != nil {
		w.places.Remove(p.element)
		w.demand -= p.size
		p.element = nil
	}
}

func (p *place) leave() {
	w := p.window
	w.mu.Lock()
	defer w.mu.Unlock()
	w.remove(p)
	w.wakeAdmitted()
}

// await reports whether an attempt may begin. It waits for that up to d, or
// until the call is interrupted.
func (p *place) await(s scope, d time.Duration) bool {
	if p == nil {
		return true
	}
	waiting := make(semaphore, 1)
	waiting <- struct{}{}
	p.window.mu.Lock()
	p.waiting = waiting
	p.window.add(p)
	p.window.wakeAdmitted()
	p.window.mu.Unlock()

	deadline := time.Now().Add(d)
	for !s.acquire(waiting, shorter(time.Until(deadline), p.untilStallTimeout())) {
		switch {
		case s.err() != nil:
			return false
		case p.untilStallTimeout() <= 0:
			return true
		case time.Until(deadline) <= 0:
			return false
		}
	}
	return true
}

func (p *place) untilStallTimeout() time.Duration {
	p.window.mu.Lock()
	defer p.window.mu.Unlock()
	return p.stallTimeout - time.Since(p.window.stallBegan)
}

// recordAttempt adjusts the limit after an attempt that has just ended. A
// window of prompt attempts doubles the limit, if writes are waiting.
func (p *place) recordAttempt(duration time.Duration, succeeded bool) {
	if p == nil {
		return
	}
	w := p.window
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case duration >= promptDuration:
		excess := p.size
		if succeeded {
			excess *= 1 - targetDuration.Seconds()/duration.Seconds()
		}
		w.limit = math.Max(math.Min(w.limit, w.demand)-excess, 0)
	case succeeded:
		w.stallBegan = time.Now()
		if w.demand > w.limit {
			w.limit += p.size
		}
	default:
		w.remove(p)
	}
	w.wakeAdmitted()
}

// wakeAdmitted ends the wait of the writes that may begin. The caller holds w.mu.
func (w *window) wakeAdmitted() {
	end := 0.0
	for e := w.places.Front(); e != nil; e = e.Next() {
		p := e.Value.(*place)
		if end += p.size; end > w.limit && e != w.places.Front() {
			return
		}
		if p.waiting != nil {
			p.waiting.release()
			p.waiting = nil
		}
	}
}
