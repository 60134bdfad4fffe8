package raftd

import (
	"container/list"
	"sync"
	"time"
)

const (
	// largeWrite is the size in bytes up to which a write is not limited.
	largeWrite = 16 << 10

	windowSize = 2 << 20

	// slowLink is a rate in bytes a second. An attempt gets the time that such a
	// link needs for the writes in flight.
	slowLink = 250_000
)

// A window limits the bytes of large writes in flight. If more shared a slow
// link, all would time out together, and begin again. The other clients have
// the same rules.
type window struct {
	mu     sync.Mutex
	places list.List // of *place, in the order of arrival
}

// A place belongs to one large write. A nil place is that of any other request,
// and never waits.
type place struct {
	window  *window
	size    int
	element *list.Element // nil outside of the window
	waiting semaphore     // full until the admission
	load    int           // the bytes in flight at the admission, or 0 before it
}

// newPlace returns a place, which the caller must leave.
func (w *window) newPlace(size int) *place {
	if size > windowSize/2 {
		size = windowSize / 2 // So any write fits, and none fills the window.
	}
	return &place{window: w, size: size}
}

// await reports whether an attempt may begin. It waits for that up to d, or
// until the call is interrupted. Each attempt joins the end of the queue, so
// that other writes pass one that keeps failing.
func (p *place) await(s scope, d time.Duration) bool {
	if p == nil {
		return true
	}
	p.leave()
	p.load, p.waiting = 0, make(semaphore, 1)
	p.waiting <- struct{}{}
	p.window.mu.Lock()
	p.element = p.window.places.PushBack(p)
	p.window.admit()
	p.window.mu.Unlock()
	return s.acquire(p.waiting, d)
}

func (p *place) leave() {
	p.window.mu.Lock()
	defer p.window.mu.Unlock()
	if p.element != nil {
		p.window.places.Remove(p.element)
		p.element = nil
		p.window.admit()
	}
}

func (p *place) uploadTime() time.Duration {
	if p == nil {
		return 0
	}
	return time.Duration(p.load) * time.Second / slowLink
}

// admit ends the wait of the writes that fit. The caller holds w.mu.
func (w *window) admit() {
	load := 0
	for e := w.places.Front(); e != nil; e = e.Next() {
		p := e.Value.(*place)
		if load += p.size; load > windowSize {
			return
		}
		if p.load == 0 {
			p.load = load
			p.waiting.release()
		}
	}
}
