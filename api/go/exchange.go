package raftd

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// maxPreallocation limits the memory that a response gets before it has
	// arrived.
	maxPreallocation = 1 << 20

	// maxShortBody is the size of a body that arrives with its header, and so
	// needs no time of its own.
	maxShortBody = 1024
)

var errSilent = errors.New("no response in time")

// A request is the part of an HTTP request that all its attempts share.
type request struct {
	path           string
	query          string // encoded
	body           []byte // nil for a GET
	idempotencyKey string
	firstSent      *instant // the first attempt that may have applied a write, or nil
	lastEventID    string
	sendsMinIndex  bool // whether the result must include all that the client has seen
	omitsTimeout   bool // whether the path lacks the parameter timeout
}

// allowStale lets a node serve the request from its own copy.
func (r *request) allowStale() {
	r.query += "&consistency=stale"
	r.sendsMinIndex = true
}

// encodeQuery returns the query string of one attempt.
func (r *request) encodeQuery(cl *cluster, a attempt) string {
	query := r.query
	if index := cl.index.Load(); r.sendsMinIndex && index > 0 {
		query += "&min_index=" + strconv.FormatUint(index, 10)
	}
	if !r.omitsTimeout {
		query += "&timeout=" + formatDuration(a.timeout)
	}
	return strings.TrimPrefix(query, "&")
}

// formatDuration returns d as a parameter, rounded up to milliseconds.
func formatDuration(d time.Duration) string {
	return strconv.FormatInt((d+time.Millisecond-1).Milliseconds(), 10) + "ms"
}

// An exchange is an attempt in progress. Its timer aborts it if the node is
// silent for too long.
type exchange struct {
	attempt
	ctx    context.Context
	cancel context.CancelFunc
	timer  *time.Timer
	body   io.ReadCloser
	length int64       // of the body, or -1
	sent   atomic.Bool // whether any part of the request may have been sent
}

// markSent is called when the transport has a connection for the request.
func (x *exchange) markSent(httptrace.GotConnInfo) {
	x.sent.Store(true)
}

// open sends one attempt, and returns a 200 with its body unread. The caller
// must close the exchange.
func (c *Client) open(s scope, cl *cluster, req *request, a attempt) (*exchange, *failure) {
	x := &exchange{attempt: a}
	x.ctx, x.cancel = s.closed.withCancel(s.ctx)
	x.timer = time.AfterFunc(shorter(a.silence, a.budget.left()), x.cancel)

	ctx := x.ctx
	if req.idempotencyKey != "" || cl.id.Load() == nil { // No other error depends on x.sent.
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: x.markSent})
	}
	resp, err := a.node.transport.RoundTrip(c.buildRequest(ctx, cl, req, a))
	if err != nil {
		defer x.close()
		f := connectionFailure(a.node, x.explain(err), x.sent.Load())
		if x.sent.Load() && x.ctx.Err() == nil && a.node.url.Scheme == "http" && cl.id.Load() == nil {
			f.detail += "; if the node uses TLS, its URL must begin with https://"
		}
		if f.code == "bad_certificate" {
			f.detail += "; the certificate authorities come from " + c.authorities
		}
		return nil, f
	}
	x.body, x.length = resp.Body, resp.ContentLength
	if resp.StatusCode == http.StatusOK {
		cl.recordID(resp.Header.Get("Raft-Cluster"))
		return x, nil
	}

	defer x.close()
	body, f := x.readAll()
	if f != nil {
		return nil, f
	}
	f = responseFailure(a.node, resp, body)
	if f.code == "wrong_cluster" {
		c.cluster.CompareAndSwap(cl, new(cluster))
	}
	return nil, f
}

func (c *Client) buildRequest(ctx context.Context, cl *cluster, req *request, a attempt) *http.Request {
	u := *a.node.url
	u.Path += req.path
	if u.RawPath != "" {
		u.RawPath += req.path
	}
	u.RawQuery = req.encodeQuery(cl, a)

	r := http.Request{Method: http.MethodGet, URL: &u, Header: make(http.Header)}
	c.authorize(r.Header)
	if id := cl.id.Load(); id != nil {
		r.Header.Set("Raft-Cluster", *id)
	}
	if req.idempotencyKey != "" {
		r.Header.Set("Idempotency-Key", req.idempotencyKey)
		if req.firstSent != nil { // The cluster may have dropped the key since.
			r.Header.Set("Raft-Retry-Age", strconv.FormatInt(req.firstSent.age().Milliseconds(), 10))
		}
	}
	if req.lastEventID != "" {
		r.Header.Set("Last-Event-ID", req.lastEventID)
	}
	if req.body != nil {
		// GetBody must stay nil. With it, the transport repeats a request that
		// has an idempotency key, and returns only the second error.
		r.Method = http.MethodPost
		r.Body = io.NopCloser(bytes.NewReader(req.body))
		r.ContentLength = int64(len(req.body))
		r.Header.Set("Content-Type", "application/json")
	}
	return r.WithContext(ctx)
}

// Read reads from the body. The timer runs only meanwhile, so the reader may
// take any time between two reads.
func (x *exchange) Read(p []byte) (int, error) {
	x.timer.Reset(shorter(x.silence, x.budget.left()))
	defer x.timer.Stop()
	return x.body.Read(p)
}

func (x *exchange) readAll() ([]byte, *failure) {
	var body []byte
	var err error
	if x.length > 0 && x.length <= maxPreallocation {
		var from io.Reader = x
		if x.length <= maxShortBody {
			from = x.body
		}
		body = make([]byte, x.length)
		_, err = io.ReadFull(from, body)
	} else {
		body, err = io.ReadAll(x)
	}
	if err != nil {
		return nil, connectionFailure(x.node, x.explain(err), true)
	}
	return body, nil
}

// explain replaces the error of an exchange that the client has aborted.
func (x *exchange) explain(err error) error {
	if x.ctx.Err() != nil {
		return errSilent
	}
	return err
}

// close ends the exchange. It keeps the connection only if the whole body was
// read.
func (x *exchange) close() {
	x.timer.Stop()
	if x.body != nil {
		x.body.Close()
	}
	x.cancel()
}
