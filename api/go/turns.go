package raftd

import (
	"sync"
	"time"
)

// turns limits the calls of one client that compete for a key at once.
type turns struct {
	width int // the number of calls that have a turn at each key

	mu    sync.Mutex
	lines map[string]*line
}

// A line holds the calls that have or await the turn at one key.
type line struct {
	turn  semaphore
	calls int // guarded by turns.mu
}

// await waits up to d for the turn at key. The caller must call leave, whether
// it got the turn or not.
func (t *turns) await(s scope, key string, d time.Duration) (leave func(), ok bool) {
	l := t.join(key)
	ok = s.acquire(l.turn, d)
	return func() {
		if ok {
			l.turn.release()
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		if l.calls--; l.calls == 0 {
			delete(t.lines, key)
		}
	}, ok
}

func (t *turns) join(key string) *line {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lines == nil {
		t.lines = make(map[string]*line)
	}
	l := t.lines[key]
	if l == nil {
		l = &line{turn: make(semaphore, t.width)}
		t.lines[key] = l
	}
	l.calls++
	return l
}
