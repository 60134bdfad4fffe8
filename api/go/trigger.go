package raftd

import (
	"context"
	"sync"
)

// A trigger is an event that happens once, such as the closing of a client.
// Functions can wait for it without a goroutine each.
type trigger struct {
	done chan struct{} // closed by fire

	mu    sync.Mutex
	funcs map[*func()]struct{} // nil after fire
}

func newTrigger() *trigger {
	return &trigger{done: make(chan struct{}), funcs: make(map[*func()]struct{})}
}

// fire runs the waiting functions. It must be called only once.
func (t *trigger) fire() {
	t.mu.Lock()
	funcs := t.funcs
	t.funcs = nil
	close(t.done)
	t.mu.Unlock()
	for f := range funcs {
		(*f)()
	}
}

func (t *trigger) fired() bool {
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// afterFunc runs f when the trigger fires, or at once if it has fired. The
// returned function withdraws f.
func (t *trigger) afterFunc(f func()) (stop func()) {
	t.mu.Lock()
	if t.funcs == nil {
		t.mu.Unlock()
		f()
		return func() {}
	}
	t.funcs[&f] = struct{}{}
	t.mu.Unlock()
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.funcs, &f)
	}
}

// withCancel is like [context.WithCancel], but the trigger also cancels the
// context.
func (t *trigger) withCancel(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	stop := t.afterFunc(cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}
