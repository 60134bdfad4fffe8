package main

import (
	"context"
	"sync/atomic"

	"raftd"
)

// A lock stays in the function of Client.Lock until it is closed.
type lock struct {
	held, ended context.Context
	leave       context.CancelFunc
	err         error
}

func (l *lock) Close() error {
	l.leave()
	<-l.ended.Done()
	return l.err
}

// lock returns the fencing token once the function runs.
func (r request) lock(db *raftd.Client) (uint64, error) {
	left, leave := context.WithCancel(context.Background())
	ended, end := context.WithCancel(context.Background())
	l, entered := &lock{ended: ended, leave: leave}, make(chan uint64)
	opened.Store(r.ID, l)
	go func() {
		defer end()
		l.err = db.Lock(context.Background(), r.Key, func(held context.Context, fence uint64) error {
			l.held = held
			entered <- fence
			<-left.Done()
			return nil
		}, r.options()...)
	}()
	select {
	case fence := <-entered:
		return fence, nil
	case <-ended.Done():
		return 0, l.err
	}
}

type watch struct {
	connected atomic.Bool
	cancel    context.CancelFunc
}

func (w *watch) Connected() bool { return w.connected.Load() }

func (w *watch) Close() error {
	w.cancel()
	return nil
}

// follow prints the events of a watch. It returns nil if the watch was closed.
func (r request) follow(db *raftd.Client) (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	w := &watch{cancel: cancel}
	defer w.connected.Store(false)
	opened.Store(r.ID, w)
	status := raftd.WithStatus(func(err error) { w.connected.Store(err == nil) })
	each := func(e raftd.Event) error {
		members := map[raftd.EventType][]any{raftd.EventPut: {e.Key, e.Value, e.Modified}, raftd.EventDelete: {e.Key}, raftd.EventSynced: {e.Index}}
		send(r.ID, "event", append([]any{e.Type}, members[e.Type]...))
		return nil
	}
	switch r.Call {
	case "watch":
		err = db.Watch(ctx, r.Key, each, status)
	case "watch_prefix":
		err = db.WatchPrefix(ctx, r.Key, each, status)
	case "watch_query":
		err = db.WatchQuery(ctx, r.Value, func(result raftd.Result) error {
			send(r.ID, "event", object{"index": result.Index, "result": result.Value})
			return nil
		}, status)
	default:
		panic("unknown call " + r.Call)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}
