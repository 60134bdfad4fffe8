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

	initialLimit   = 1 << 20
	targetDuration = time.Second // half of a first attempt

	// firstSilence is the time after which the client abandons a first attempt.
	firstSilence = 2500 * time.Millisecond

	// tolerance is the time by which an attempt may exceed the shortest, and
	// still count as no slower.
	tolerance = 250 * time.Millisecond

	shortestLifetime = 5 * time.Second // how long an attempt is recent
	trialPause       = time.Minute
)

// A window limits the bytes of large writes in progress to what the link
// carries in about a second. If more shared a slow link, all would time out
// together, and begin again. The other clients have the same rules.
//
// A late response resembles a full link until more is sent. So as long as a
// higher limit makes no attempt slower than the shortest recent one, the limit
// rises on trial. If an attempt then fails, the limit falls back, and trials
// pause.
//
// The oldest write may begin an attempt, and so may those that end within the
// limit.
type window struct {
	mu     sync.Mutex
	limit  float64   // in bytes
	demand float64   // the sum of the places' sizes
	places list.List // of *place, oldest first

	shortest      time.Duration // of the recent successes
	shortestEnded time.Time
	onTrial       bool
	fallback      float64 // the limit before the trial
	trialFailed   time.Time
}

// A place belongs to one write, which keeps it between its attempts. After a
// quick failure, which the link has not caused, the write gives it up, so that
// its retries hold up no other. A nil place is that of any other request: it
// never waits, and records nothing.
type place struct {
	window  *window
	size    float64
	element *list.Element // nil while the place is given up; guarded by window.mu
	waiting semaphore     // full while the write waits, and otherwise nil; guarded by window.mu
}

func newWindow() *window {
	return &window{limit: initialLimit}
}

// join returns the last place. The caller must leave it.
func (w *window) join(size int) *place {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &place{window: w, size: float64(size)}
	w.add(p)
	return p
}

// add appends a place, unless the window has it. The caller holds w.mu.
func (w *window) add(p *place) {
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
	return s.acquire(waiting, d)
}

// recordAttempt adjusts the limit after an attempt.
func (p *place) recordAttempt(began, ended time.Time, succeeded bool) {
	if p == nil {
		return
	}
	w := p.window
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case succeeded:
		p.recordSuccess(began, ended)
	case ended.Sub(began) < targetDuration:
		w.remove(p)
	default:
		p.recordSlowFailure(began, ended)
	}
	w.wakeAdmitted()
}

// recordSuccess never leads below the initial limit; only failures do. From
// there it recovers as long as writes take less than a whole first attempt. If
// only retries last long enough for a response, doubling would be too slow.
// So that trial admits all writes at once. The caller holds window.mu.
func (p *place) recordSuccess(began, ended time.Time) {
	w, duration := p.window, ended.Sub(began)
	if duration < w.shortest || ended.Sub(w.shortestEnded) > shortestLifetime {
		w.shortest, w.shortestEnded = duration, ended
	}
	recovering := w.limit < initialLimit
	noSlower := duration < w.shortest+tolerance
	mayTry := noSlower && w.demand > w.limit && ended.Sub(w.trialFailed) > trialPause
	switch {
	case recovering && mayTry && duration >= firstSilence:
		w.tryLimit(w.demand)
	case recovering:
		w.limit += math.Max(p.change(duration, 2*targetDuration), 0)
	case mayTry && duration >= targetDuration/2:
		w.tryLimit(w.limit + p.size)
	case duration >= targetDuration || w.demand > w.limit:
		w.limit = math.Max(w.limit+p.change(duration, targetDuration), initialLimit)
	}
}

// tryLimit begins or continues a trial. The caller holds w.mu.
func (w *window) tryLimit(limit float64) {
	if !w.onTrial {
		w.onTrial, w.fallback = true, w.limit
	}
	w.limit = limit
}

// recordSlowFailure ignores an attempt that was too short for any response, and
// the other attempts of a trial that has failed. The caller holds window.mu.
func (p *place) recordSlowFailure(began, ended time.Time) {
	w := p.window
	if ended.Sub(began) < w.shortest || began.Before(w.trialFailed) {
		return
	}
	w.shortest, w.shortestEnded = 0, time.Time{}
	if w.onTrial {
		w.limit = math.Min(w.limit, w.fallback)
		w.onTrial, w.trialFailed = false, ended
	} else {
		w.limit = math.Max(math.Min(w.limit, w.demand)-p.size, 0)
	}
}

// change returns what an attempt adds to the limit. A window of such attempts
// scales it towards the target duration, but at most doubles it.
func (p *place) change(duration, target time.Duration) float64 {
	return p.size * (target.Seconds()/longer(duration, target/2).Seconds() - 1)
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
