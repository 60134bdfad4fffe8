package raftd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"sort"
	"sync"
	"time"
)

// A Mirror is a local copy of the keys with a prefix, which follows their
// changes. It is safe for concurrent use.
//
// Each read sees the state at one log index, and sends no request. A mirror
// lags, even behind the writes of its own client. During an outage it keeps its
// last state. Once it has ended, its reads return the reason.
type Mirror struct {
	cancel context.CancelFunc
	loaded chan struct{} // closed when the first state is complete
	ended  chan struct{} // closed when the stream has ended

	// Only the goroutine of the stream uses these.
	pending  map[string]*Entry // the changes since the last complete state; nil deletes a key
	upToDate bool              // the last status of the stream

	mu        sync.RWMutex
	entries   map[string]*Entry // nil until loaded
	changed   chan struct{}
	connected bool
	err       error // the reason for the end
}

// Mirror returns a mirror of the keys with a prefix, once it has loaded them.
// The context limits only the loading.
func (c *Client) Mirror(ctx context.Context, prefix string) (*Mirror, error) {
	return c.MirrorWithOptions(ctx, prefix)
}

// MirrorWithOptions is like [Client.Mirror].
//
// It takes the option [WithStale], with which the loading needs no majority.
// The mirror then catches up as soon as there is one.
func (c *Client) MirrorWithOptions(ctx context.Context, prefix string, opts ...Option) (*Mirror, error) {
	o, err := parseOptions("MirrorWithOptions", opts, optionStale)
	if err != nil {
		return nil, err
	}
	if err := checkPrefix(prefix); err != nil {
		return nil, err
	}
	loading := scope{ctx, c.closed}
	if err := loading.err(); err != nil {
		return nil, err
	}
	if err := c.addTask(); err != nil {
		return nil, err
	}
	following, cancel := context.WithCancel(context.Background())
	m := &Mirror{
		cancel:  cancel,
		loaded:  make(chan struct{}),
		ended:   make(chan struct{}),
		pending: make(map[string]*Entry),
		changed: make(chan struct{}),
	}
	s := c.newKeyStream(prefix, true, m.apply, m.onStatus)
	s.stale = o.stale
	go func() {
		defer c.tasks.Done()
		m.end(s.run(following))
	}()

	timer := time.NewTimer(c.timeout)
	defer timer.Stop()
	select {
	case <-m.loaded:
		return m, nil
	case <-m.ended:
		return nil, m.err
	case <-ctx.Done():
	case <-timer.C:
	}
	m.Close()
	if ctx.Err() != context.Canceled {
		// The stream saw a cancellation, but its node has used up the time.
		s.retry.leaveSilentNode()
	}
	return nil, explainEnd(loading, s.retry.cause)
}

// Get decodes the value of a key into value, unless that is nil, and returns
// the key's version. If the mirror has no such key, it fails with
// [ErrNotFound].
func (m *Mirror) Get(key string, value any) (modified uint64, err error) {
	if err := checkKey(key); err != nil {
		return 0, err
	}
	if err := checkDestination(value); err != nil {
		return 0, err
	}
	m.mu.RLock()
	entry, err := m.entries[key], m.err
	m.mu.RUnlock()
	if err != nil {
		return 0, err
	}
	if entry == nil {
		return 0, keyNotFound(key)
	}
	return entry.Modified, decode(entry.Value, value, ErrRejected)
}

// List returns a copy of all entries, in the byte order of their keys.
func (m *Mirror) List() ([]Entry, error) {
	entries, err := m.snapshot()
	for i := range entries {
		entries[i].Value = append(json.RawMessage(nil), entries[i].Value...)
	}
	sort.Slice(entries, func(i, j int) bool { return entries[i].Key < entries[j].Key })
	return entries, err
}

// snapshot returns the entries in any order. They share their values with the
// mirror.
func (m *Mirror) snapshot() ([]Entry, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.err != nil {
		return nil, m.err
	}
	entries := make([]Entry, 0, len(m.entries))
	for _, entry := range m.entries {
		entries = append(entries, *entry)
	}
	return entries, nil
}

// Changed returns a channel that is closed at the next change, or when the
// mirror ends. To miss no change, call it before reading the mirror.
func (m *Mirror) Changed() <-chan struct{} {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.changed
}

// Connected reports whether the mirror follows a node. It is false while the
// mirror reconnects, until a majority confirms a stale start, and after its end.
func (m *Mirror) Connected() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.connected
}

// Close ends the mirror, whose reads then fail with [ErrClosed]. It may be
// called again, and returns nil.
func (m *Mirror) Close() error {
	m.cancel()
	<-m.ended
	return nil
}

func (m *Mirror) apply(event Event) error {
	switch event.Type {
	case EventReset:
		m.pending = make(map[string]*Entry, len(m.entries))
		for key := range m.entries {
			m.pending[key] = nil
		}
	case EventPut:
		m.pending[event.Key] = &event.Entry
	case EventDelete:
		m.pending[event.Key] = nil
	case EventSynced:
		m.publish()
	}
	return nil
}

// publish makes the pending changes visible at once.
func (m *Mirror) publish() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.connected = m.upToDate
	if m.entries == nil {
		m.entries = make(map[string]*Entry, len(m.pending))
		close(m.loaded)
	}
	changed := false
	for key, entry := range m.pending {
		changed = changed || !equalEntries(entry, m.entries[key])
		if entry == nil {
			delete(m.entries, key)
		} else {
			m.entries[key] = entry
		}
	}
	m.pending = make(map[string]*Entry)
	if changed {
		close(m.changed)
		m.changed = make(chan struct{})
	}
}

func (m *Mirror) onStatus(err error) {
	m.upToDate = err == nil
	if err != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.connected = false
	}
}

func (m *Mirror) end(err error) {
	if errors.Is(err, context.Canceled) {
		err = newError(ErrClosed, "closed", "the mirror is closed")
	}
	m.cancel()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.err = err
	m.connected = false
	m.entries, m.pending = nil, nil
	close(m.changed)
	close(m.ended)
}

// equalEntries also compares the values, because the versions of a restored
// cluster may repeat.
func equalEntries(a, b *Entry) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Modified == b.Modified && bytes.Equal(a.Value, b.Value)
}
