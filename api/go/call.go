package raftd

import (
	"context"
	"encoding/json"
	"time"
)

// A call sends requests until they succeed, and decides the outcome of a write.
type call struct {
	client *Client
	scope  scope
	budget budget
	queue  semaphore // nil if the call waits for no other

	// All attempts go to the same cluster, because another would have neither
	// the idempotency key nor the state that an earlier request has read.
	cluster *cluster

	attemptTimeout time.Duration // if 0, it grows with each round of the nodes
	wait           time.Duration // if positive, how long the leader lets a write wait for its condition
}

// A response is the body of a successful command or query.
type response struct {
	Index         *uint64 `json:"index"`
	Result        any     `json:"result"`  // a pointer, so that one pass decodes both
	Entries       any     `json:"entries"` // the same pointer, for a list
	ResultOmitted bool    `json:"result_omitted"`

	mismatch error // the reason that the result does not fit its pointer
}

// newCall returns a call with the client's timeout, which starts now.
func (c *Client) newCall(ctx context.Context) call {
	return call{
		client:  c,
		scope:   scope{ctx, c.closed},
		budget:  newBudget(c.timeout),
		queue:   c.calls,
		cluster: c.cluster.Load(),
	}
}

// propose applies a command once. If idempotencyKey is empty, it chooses one.
// Here and below, result is nil or a pointer to a type of this package.
func (c call) propose(command any, idempotencyKey string, result any) (index uint64, err error) {
	if idempotencyKey == "" {
		idempotencyKey = randomID()
	}
	return c.write(&request{idempotencyKey: idempotencyKey}, command, result)
}

// proposeRepeatable applies a command at least once: each retry applies it
// again. Its errors do not show whether it took effect.
func (c call) proposeRepeatable(command, result any) error {
	_, err := c.write(&request{}, command, result)
	return err
}

func (c call) write(req *request, command, result any) (index uint64, err error) {
	req.path = "/v1/propose"
	if c.wait > 0 {
		req.query = "wait=" + formatDuration(c.wait)
	}
	if req.body, err = encode(command); err != nil {
		return 0, err
	}
	send := c.send
	if c.queue == c.client.calls && len(req.body) > largeWrite {
		send = c.sendLarge
	}
	resp, err := send(req, result)
	if err != nil {
		return 0, err
	}
	index = *resp.Index
	if resp.ResultOmitted && result != nil {
		return index, newError(ErrResultOmitted, "result_omitted",
			"the command was applied at index %d, but its result was not kept", index)
	}
	return index, wrongType(resp.mismatch, ErrResultOmitted)
}

func (c call) query(query any, stale bool, result any) (index uint64, err error) {
	req := &request{path: "/v1/query"}
	if req.body, err = encode(query); err != nil {
		return 0, err
	}
	return c.read(req, stale, result)
}

// read sends a request that changes nothing.
func (c call) read(req *request, stale bool, result any) (index uint64, err error) {
	if stale {
		req.allowStale()
		c.queue = c.client.staleReads
	}
	resp, err := c.send(req, result)
	if err != nil {
		return 0, err
	}
	return *resp.Index, wrongType(resp.mismatch, ErrRejected)
}

// send waits for a place in the queue, and repeats a request until it succeeds.
func (c call) send(req *request, result any) (*response, error) {
	if c.queue != nil {
		if !c.scope.acquire(c.queue, c.budget.left()) {
			return nil, c.explainEndInQueue()
		}
		defer c.queue.release()
	}
	return c.repeat(req, nil, result)
}

// sendLarge is like send, but waits for a place in the window.
func (c call) sendLarge(req *request, result any) (*response, error) {
	p := c.client.largeWrites.newPlace(len(req.body))
	defer p.leave()
	if !p.await(c.scope, c.budget.left()) {
		return nil, c.explainEndInQueue()
	}
	return c.repeat(req, p, result)
}

// explainEndInQueue returns the error of a call that has sent nothing.
func (c call) explainEndInQueue() *Error {
	return explainEnd(c.scope, &failure{code: "timeout", detail: "the call has timed out behind other calls of this client"})
}

// repeat makes attempts until one succeeds. Only a large write has a place.
func (c call) repeat(req *request, p *place, result any) (*response, error) {
	// After an attempt that may have applied a write, only a success or a
	// recorded rejection settles the outcome.
	unknown := false
	giveUp := func(err *Error) error {
		if unknown && req.idempotencyKey != "" {
			return unknownOutcome(err, req.idempotencyKey)
		}
		return err
	}
	r := newRetry(c.scope, c.client.pool, c.budget, c.attemptTimeout)
	for {
		a, err := r.next()
		if err != nil {
			return nil, giveUp(err)
		}
		// Half of the spare time stays for other nodes, in case this one is frozen.
		a.silence += shorter(p.uploadTime(), longer(r.left()-r.reserve-a.silence, 0)/2)
		began := now()
		resp, f := c.try(req, a, result)
		if f == nil {
			return resp, nil
		}
		if f.unknown && !unknown {
			firstSent := began // Only this copy escapes to the heap.
			req.firstSent = &firstSent
		}
		unknown = (unknown || f.unknown) && !f.recorded
		if r.isFinal(f) {
			return nil, giveUp(f.toError(ErrRejected))
		}
		if r.canceled() {
			r.abandon()
			return nil, giveUp(r.endError())
		}
		c.scope.sleep(r.advance(f))
		if !p.await(c.scope, c.budget.left()) {
			return nil, giveUp(r.endError())
		}
	}
}

// try makes one attempt.
func (c call) try(req *request, a attempt, result any) (*response, *failure) {
	x, f := c.client.open(c.scope, c.cluster, req, a)
	if f != nil {
		return nil, f
	}
	defer x.close()
	body, f := x.readAll()
	if f != nil {
		return nil, f
	}
	if result == nil {
		result = new(json.RawMessage)
	}
	// Unmarshal stores nothing of invalid JSON, and goes on after a wrong type.
	resp := &response{Result: result, Entries: result}
	resp.mismatch = json.Unmarshal(body, resp)
	if resp.Index == nil || (*resp.Index == 0 && resp.mismatch != nil) {
		return nil, badResponse(a.node)
	}
	c.cluster.recordIndex(*resp.Index)
	return resp, nil
}
