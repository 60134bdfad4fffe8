package raftd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"
)

// maxSilence is how long a stream may be silent. A node sends at least a
// comment every 15 s. Tests shorten it.
var maxSilence = 20 * time.Second

var errStreamEnded = errors.New("the stream has ended")

// A message is an event of a stream of keys, or of a query's results.
type message struct {
	name, id string

	Key      string          `json:"key"`
	Value    json.RawMessage `json:"value"`
	Modified uint64          `json:"modified"`
	Index    *uint64         `json:"index"`
	Result   json.RawMessage `json:"result"`

	// These replace Key and Value for bytes of etcd that are not UTF-8.
	KeyBytes   string `json:"key_base64"`
	ValueBytes string `json:"value_base64"`
}

// A stream delivers events, and resumes on the next node after any failure.
type stream struct {
	client  *Client
	request request
	resumes bool // whether a new connection sends the last ID
	deliver func(*message) error
	status  func(error) // may be nil

	// Whether the stream is stale until its first complete state. It then resumes
	// as a linearizable one, since a node that is cut off would serve it forever.
	stale bool

	retry       retry
	lastID      string
	established bool // whether any connection has had an event
}

// run returns the error that ends the stream.
func (s *stream) run(ctx context.Context) error {
	s.retry = newRetry(scope{ctx, s.client.closed}, s.client.pool, newBudget(s.client.timeout), 0)
	for {
		a, end := s.retry.next()
		if end != nil {
			return end
		}
		f, err := s.connect(a)
		if err != nil {
			return err
		}
		if f == nil {
			continue
		}
		// The end of the context shows no fault of a node that has served the
		// stream.
		if s.retry.canceled() || (s.established && ctx.Err() != nil) {
			if !s.established {
				s.retry.abandon()
			}
			return s.retry.endError()
		}
		if s.isFinal(f) {
			err := f.toError(ErrRejected)
			s.report(err)
			return err
		}
		if f.code == "wrong_cluster" {
			s.lastID = ""
		}
		pause := s.retry.advance(f)
		s.report(f.toError(ErrUnavailable))
		s.retry.scope.sleep(pause)
	}
}

// isFinal reports whether a failure ends the stream. One that has worked
// outlasts all but the loss of its permission and the rejection of its query.
func (s *stream) isFinal(f *failure) bool {
	switch {
	case f.code == "wrong_cluster":
		return false
	case s.established:
		return f.status == http.StatusUnauthorized || f.status == http.StatusForbidden ||
			f.status == http.StatusUnprocessableEntity
	default:
		return s.retry.isFinal(f)
	}
}

func (s *stream) report(err error) {
	if s.status != nil {
		s.status(err)
	}
}

// connect delivers the events of one connection. It returns either the failure
// of the connection, or an error that ends the stream, or neither at the end of
// a stale start.
func (s *stream) connect(a attempt) (*failure, error) {
	// Even a node without a leader responds with 200 and comments, so the
	// attempt's limit lasts until the first event.
	a.silence = shorter(a.silence, maxSilence)
	a.budget = newBudget(shorter(a.silence, a.budget.left()))
	req := s.request
	if s.resumes {
		req.lastEventID = s.lastID
	}
	if s.stale {
		req.allowStale()
	}
	cl := s.client.cluster.Load()
	x, f := s.client.open(s.retry.scope, cl, &req, a)
	if f != nil {
		return f, nil
	}
	defer x.close()

	reader := bufio.NewReader(x)
	upToDate := false
	for first := true; ; first = false {
		m, f := s.readMessage(x, reader)
		if f != nil {
			return f, nil
		}
		if first {
			s.established = true
			s.retry.renew()
			x.silence, x.budget = maxSilence, s.retry.budget
		}
		if m.Index != nil {
			cl.recordIndex(*m.Index)
			if !upToDate && !s.stale {
				upToDate = true
				s.report(nil)
			}
		}
		// The reader may hold many more events.
		if err := s.retry.scope.err(); err != nil {
			return nil, err
		}
		if err := s.deliver(m); err != nil {
			return nil, err
		}
		if s.stale && m.Index != nil {
			s.stale = false
			return nil, nil
		}
	}
}

// readMessage returns the next event, and keeps the ID of each block up to it.
func (s *stream) readMessage(x *exchange, reader *bufio.Reader) (*message, *failure) {
	for {
		b, err := readBlock(reader)
		if err == io.EOF {
			err = errStreamEnded
		}
		if err != nil {
			return nil, connectionFailure(x.node, x.explain(err), true)
		}
		m, f := parseMessage(x.node, b)
		if f != nil {
			return nil, f
		}
		if b.id != nil {
			s.lastID = *b.id
		}
		if m != nil {
			m.id = s.lastID
			return m, nil
		}
	}
}

// parseMessage returns nil for a block without an event, or with one of a later
// version of raftd.
func parseMessage(n *node, b block) (*message, *failure) {
	m := &message{name: b.event}
	var valid bool
	switch b.event {
	case "reset":
		valid = true
	case "put":
		valid = json.Unmarshal(b.data, m) == nil && (m.Value != nil || m.ValueBytes != "") && m.Modified != 0
	case "delete":
		valid = json.Unmarshal(b.data, m) == nil
	case "synced":
		valid = json.Unmarshal(b.data, m) == nil && m.Index != nil
	case "result":
		valid = json.Unmarshal(b.data, m) == nil && m.Index != nil && m.Result != nil
	case "end":
		if p := parseProblem(b.data); p.Code != "" {
			return nil, &failure{code: p.Code, detail: p.Detail, status: p.Status, refusal: p.Refusal}
		}
	default:
		return nil, nil
	}
	if !valid {
		return nil, badResponse(n)
	}
	return m, nil
}
