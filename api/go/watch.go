package raftd

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"
)

// An EventType is the kind of an [Event].
type EventType string

// A caller that applies the events in order holds a copy of the watched keys.
const (
	EventReset  EventType = "reset"  // forget the copy; the present keys follow
	EventPut    EventType = "put"    // the key was written
	EventDelete EventType = "delete" // the key was deleted, or has expired
	EventSynced EventType = "synced" // the copy is now the state at the index
)

// An Event is one step of a watch of keys.
type Event struct {
	Type  EventType
	Entry        // all fields for EventPut, and the key for EventDelete
	Index uint64 // the log index, for EventSynced
}

// A Result is one result of a watched query.
type Result struct {
	Value json.RawMessage
	Index uint64 // the log index that the result reflects
}

// Decode decodes the result into value, as [Entry.Decode] does.
func (r Result) Decode(value any) error {
	return decodeInto(r.Value, value)
}

// Watch calls each with the present state of a key, and then with its changes.
// Of several quick changes, it may deliver only the last.
//
// Watch blocks, calls each in the caller's goroutine, and never returns nil. It
// ends with ctx, with the client, with an error of each, or if its token is
// revoked. The client's timeout limits only the wait for the first event. After
// that, Watch reconnects for as long as it takes.
//
// It takes the option [WithStatus].
func (c *Client) Watch(ctx context.Context, key string, each func(Event) error, opts ...Option) error {
	o, err := parseKeyCall("Watch", key, opts, optionStatus)
	if err != nil {
		return err
	}
	return c.newKeyStream(key, false, each, o.status).run(ctx)
}

// WatchPrefix is like [Client.Watch], for all keys with a prefix. Between two
// events of the type [EventSynced], the caller may have part of a transaction.
//
// It takes the option [WithStatus].
func (c *Client) WatchPrefix(ctx context.Context, prefix string, each func(Event) error, opts ...Option) error {
	o, err := parseOptions("WatchPrefix", opts, optionStatus)
	if err != nil {
		return err
	}
	if err := checkPrefix(prefix); err != nil {
		return err
	}
	return c.newKeyStream(prefix, true, each, o.status).run(ctx)
}

// WatchQuery calls each with the result of a query, and again whenever that
// changes. It may skip results, but never delivers an older one. It ends as
// [Client.Watch] does, and also if the state machine rejects the query.
//
// It takes the option [WithStatus].
func (c *Client) WatchQuery(ctx context.Context, query any, each func(Result) error, opts ...Option) error {
	o, err := parseOptions("WatchQuery", opts, optionStatus)
	if err != nil {
		return err
	}
	text, err := encode(query)
	if err != nil {
		return err
	}
	// The stream resumes by index, and drops a repeated result here. With the
	// last ID, a node would omit that result, and be as silent as one that
	// cannot serve.
	var last *string
	deliver := func(m *message) error {
		_, hash, _ := strings.Cut(m.id, "-") // The ID is INDEX-HASH-CLUSTER.
		if m.name != "result" || (last != nil && hash == *last) {
			return nil
		}
		last = &hash
		return each(Result{Value: m.Result, Index: *m.Index})
	}
	req := request{
		path:          "/v1/query/watch",
		query:         "q=" + url.QueryEscape(string(text)),
		sendsMinIndex: true,
		omitsTimeout:  true,
	}
	s := &stream{client: c, request: req, deliver: deliver, status: o.status}
	return s.run(ctx)
}

func (c *Client) newKeyStream(key string, isPrefix bool, each func(Event) error, status func(error)) *stream {
	// The key is a parameter, because proxies normalize paths.
	req := request{path: "/v1/kv/", query: "key=" + url.QueryEscape(key) + "&watch"}
	if isPrefix {
		req.query += "&prefix"
	}
	deliver := func(m *message) error {
		if m.KeyBytes != "" || m.ValueBytes != "" {
			return newError(ErrRejected, "wrong_type",
				"the watch has a key or value that is not text; read the bytes of etcd with one of its clients")
		}
		event := Event{Type: EventType(m.name), Entry: Entry{m.Key, m.Value, m.Modified}}
		if m.Index != nil {
			event.Index = *m.Index
		}
		return each(event)
	}
	return &stream{client: c, request: req, resumes: true, deliver: deliver, status: status}
}
