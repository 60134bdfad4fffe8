package raftd

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// connectTimeout limits a dial and a handshake, which may outlive their
	// request.
	connectTimeout = 10 * time.Second

	// idleTimeout is shorter than that of a node, so that a request does not
	// cross the node's closing of its connection.
	idleTimeout = 30 * time.Second
)

// A node is one URL of the client, with the connections since its last failure.
type node struct {
	url       *url.URL
	transport *http.Transport
}

// A pool holds the connections to all nodes.
type pool struct {
	nodes  []atomic.Pointer[node]
	first  atomic.Int32 // the position of the node at which calls start
	closed *trigger     // fired when the last user has released the pool

	mu    sync.Mutex
	users int // the client until it is closed, and each running Lock
}

// newPool returns a pool with one user. Its transports follow no redirect, obey
// no HTTP_PROXY, and speak no HTTP/2, which would keep a dead connection after
// a cancellation.
func newPool(urls []*url.URL, tlsConfig *tls.Config) *pool {
	p := &pool{nodes: make([]atomic.Pointer[node], len(urls)), closed: newTrigger(), users: 1}
	tlsConfig.NextProtos = []string{"http/1.1"}
	transport := &http.Transport{
		DialContext:         p.dial,
		TLSClientConfig:     tlsConfig,
		TLSHandshakeTimeout: connectTimeout,
		TLSNextProto:        map[string]func(string, *tls.Conn) http.RoundTripper{},
		DisableCompression:  true,
		MaxIdleConnsPerHost: 2 * maxCalls,
		IdleConnTimeout:     idleTimeout,
	}
	for i, u := range urls {
		p.nodes[i].Store(&node{u, transport.Clone()})
	}
	return p
}

// retain adds a user. It reports whether the pool is still open.
func (p *pool) retain() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.users == 0 {
		return false
	}
	p.users++
	return true
}

// release removes a user. The last one ends all dials and connections.
func (p *pool) release() {
	p.mu.Lock()
	p.users--
	last := p.users == 0
	p.mu.Unlock()
	if last {
		p.closed.fire()
	}
}

// leave makes later calls start at the node after a failed one, and returns the
// position of that node. Another call may have left the failed node already.
func (p *pool) leave(position int) (next int) {
	next = (position + 1) % len(p.nodes)
	p.first.CompareAndSwap(int32(position), int32(next))
	return next
}

// discard gives up the connections of a failed node, which may be dead, or lead
// to the same node of a balancer. The busy ones close when they become idle.
func (p *pool) discard(position int, failed *node) {
	p.nodes[position].CompareAndSwap(failed, &node{failed.url, failed.transport.Clone()})
	failed.transport.CloseIdleConnections()
}

func (p *pool) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := p.closed.withCancel(ctx)
	defer cancel()
	conn, err := dialHost(ctx, network, address)
	if err != nil {
		return nil, err
	}
	// After a plain close, the kernel would keep sending an abandoned write,
	// which could arrive after its idempotency key has expired.
	if err := conn.(*net.TCPConn).SetLinger(0); err != nil {
		conn.Close()
		return nil, err
	}
	return &pooledConn{conn, p.closed.afterFunc(func() { conn.Close() })}, nil
}

// A pooledConn is a connection that is closed with its pool, whatever state the
// transport has it in.
type pooledConn struct {
	net.Conn
	forget func()
}

func (c *pooledConn) Close() error {
	c.forget()
	return c.Conn.Close()
}
