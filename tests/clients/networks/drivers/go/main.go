// The driver of the client for Go.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"sync"
	"time"

	"raftd"
)

type request struct {
	ID, On           int
	Call, Key, Token string
	URLs             []string
	Value            json.RawMessage
	Stale, Gated     bool
	IfAbsent         bool   `json:"if_absent"`
	IdempotencyKey   string `json:"idempotency_key"`
	TimeoutMs        int    `json:"timeout_ms"`
	TTLMs            int    `json:"ttl_ms"`
	WaitMs           *int   `json:"wait_ms"`
}

type object = map[string]any

var (
	opened   sync.Map
	printing sync.Mutex
)

func send(id int, name string, value any) {
	printing.Lock()
	defer printing.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(object{"id": id, name: value}); err != nil {
		panic(err)
	}
}

func milliseconds(n int) time.Duration { return time.Duration(n) * time.Millisecond }

func (r request) options() (opts []raftd.Option) {
	if r.Stale {
		opts = append(opts, raftd.WithStale())
	}
	if r.IfAbsent {
		opts = append(opts, raftd.IfAbsent())
	}
	if r.IdempotencyKey != "" {
		opts = append(opts, raftd.WithIdempotencyKey(r.IdempotencyKey))
	}
	if r.TTLMs != 0 {
		opts = append(opts, raftd.WithTTL(milliseconds(r.TTLMs)))
	}
	if r.WaitMs != nil {
		opts = append(opts, raftd.WithWait(milliseconds(*r.WaitMs)))
	}
	return opts
}

func (r request) open(handle any, err error) (any, error) {
	opened.Store(r.ID, handle)
	return nil, err
}

func (r request) update(ctx context.Context, db *raftd.Client) (int, error) {
	return raftd.Update(ctx, db, r.Key, func(old int, _ bool) (int, error) {
		if r.Gated {
			gate := make(chan struct{})
			opened.Store(r.ID, gate)
			send(r.ID, "event", old)
			<-gate
		}
		return old + 1, nil
	})
}

func (r request) callClient(db *raftd.Client) (any, error) {
	ctx := context.Background()
	if r.TimeoutMs != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, milliseconds(r.TimeoutMs))
		defer cancel()
	}
	var value json.RawMessage
	switch opts := r.options(); r.Call {
	case "propose":
		index, err := db.Propose(ctx, r.Value, &value, opts...)
		return object{"index": index, "result": value}, err
	case "query":
		index, err := db.Query(ctx, r.Value, &value, opts...)
		return object{"index": index, "result": value}, err
	case "get":
		if _, err := db.Get(ctx, r.Key, &value, opts...); !errors.Is(err, raftd.ErrNotFound) {
			return value, err
		}
		return nil, nil
	case "put":
		return db.Put(ctx, r.Key, r.Value, opts...)
	case "delete":
		return db.Delete(ctx, r.Key, opts...)
	case "add":
		return db.Add(ctx, r.Key, 1, opts...)
	case "update":
		return r.update(ctx, db)
	case "lock":
		return r.lock(db)
	case "register":
		return r.open(db.Register(ctx, r.Key, r.Value, opts...))
	case "mirror":
		return r.open(db.MirrorWithOptions(ctx, r.Key, opts...))
	default:
		return nil, r.follow(db)
	}
}

func (r request) run() (any, error) {
	switch target, _ := opened.Load(r.On); r.Call {
	case "connect":
		return r.open(raftd.New(raftd.Config{URLs: r.URLs, Token: r.Token, Timeout: milliseconds(r.TimeoutMs)}))
	case "resume":
		close(target.(chan struct{}))
		return nil, nil
	case "held":
		return target.(*lock).held.Err() == nil, nil
	case "lost":
		<-target.(*lock).held.Done()
		return nil, nil
	case "peek":
		entries, err := target.(*raftd.Mirror).List()
		values := object{}
		for _, entry := range entries {
			values[entry.Key] = entry.Value
		}
		return values, err
	case "connected":
		return target.(interface{ Connected() bool }).Connected(), nil
	case "close":
		return nil, target.(interface{ Close() error }).Close()
	default:
		return r.callClient(target.(*raftd.Client))
	}
}

func describeError(err error) object {
	kinds := []struct {
		name string
		err  error
	}{
		{"Conflict", raftd.ErrConflict}, {"Unavailable", raftd.ErrUnavailable}, {"Rejected", raftd.ErrRejected},
		{"UnknownOutcome", raftd.ErrUnknownOutcome}, {"ResultOmitted", raftd.ErrResultOmitted}, {"LockLost", raftd.ErrLockLost},
	}
	var e *raftd.Error
	for _, kind := range kinds {
		if errors.Is(err, kind.err) && errors.As(err, &e) {
			return object{"kind": kind.name, "message": err.Error(), "code": e.Code, "status": e.Status, "key": e.IdempotencyKey}
		}
	}
	return object{"kind": "error", "message": err.Error()}
}

func main() {
	for input := json.NewDecoder(os.Stdin); ; {
		var r request
		if input.Decode(&r) != nil {
			return
		}
		go func() {
			if result, err := r.run(); err != nil {
				send(r.ID, "error", describeError(err))
			} else {
				send(r.ID, "result", result)
			}
		}()
	}
}
