package raftd

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"
)

// listen returns a socket on which the test plays a node, and its URL.
func listen(t *testing.T) (*net.TCPListener, string) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(t, err)
	t.Cleanup(func() { listener.Close() })
	return listener, "http://" + listener.Addr().String()
}

// accept returns the next connection, once a request has begun to arrive.
func accept(t *testing.T, listener *net.TCPListener) net.Conn {
	t.Helper()
	listener.SetDeadline(time.Now().Add(waitLimit))
	conn, err := listener.Accept()
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(waitLimit))
	check(t, errorOf(conn.Read(make([]byte, 1))))
	return conn
}

func TestInvalidResponsesLeaveTheOutcomeUnknown(t *testing.T) {
	t.Parallel()
	r, _, _ := startNode(t)
	r.fault(reject(507, "storage_full"), always)
	const ok = "HTTP/1.1 200 OK\r\n"
	for _, response := range []string{
		"SSH-2.0\r\n",
		ok + "Content-Length: -1\r\n\r\n",
		ok + "Transfer-Encoding: chunked\r\n\r\n16\r\n" + `{"index":1,"result":7}` + "\r\n",
		ok + "Content-Length: 13\r\n\r\n" + `{"index":"a"}`,
		ok + "Content-Length: 12\r\n\r\n" + `{"result":7}`,
	} {
		listener, url := listen(t)
		db := connect(t, Config{URLs: []string{url, r.Proxied[0]}})
		result := start(func() error { return errorOf(db.Propose(ctx, 1, nil)) })
		conn := accept(t, listener)
		io.WriteString(conn, response)
		conn.(*net.TCPConn).CloseWrite()
		wantError(t, receive(t, result), "storage_full", ErrUnknownOutcome)
	}
}

func TestAbandonedWriteResetsItsConnection(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"silence", "cancel", "close"} {
		listener, url := listen(t)
		db := connect(t, Config{URLs: []string{url}})
		canceled, cancel := context.WithCancel(ctx)
		result := start(func() error { return errorOf(db.Propose(canceled, 1, nil)) })
		conn := accept(t, listener)
		switch way {
		case "cancel":
			cancel()
		case "close":
			db.Close()
		}
		if _, err := io.ReadAll(conn); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("after %s, the connection has ended with %v", way, err)
		}
		cancel()
		equal(t, "unknown after "+way, errors.Is(receive(t, result), ErrUnknownOutcome), true)
	}
}

func TestURLMayHaveAPath(t *testing.T) {
	t.Parallel()
	r, _, _ := startNode(t)
	db := connect(t, Config{URLs: []string{r.Proxied[0] + "/a%2Fb/"}})
	wantError(t, errorOf(db.Get(ctx, "k", nil)), "not_found", ErrRejected)
	equal(t, "requests", len(r.requests("/a%2Fb/v1/query?")), 1)
}

// holdCalls starts count reads, each with a connection of its own. The returned
// function lets them finish.
func holdCalls(t *testing.T, r *rig, db *Client, key string, count int) (finish func()) {
	r.fault(matching(key), holdRequest, always)
	wait := startMany(t, count, func() error { return errorOf(db.Query(ctx, getOf(key), nil)) })
	r.awaitRequests(key, count)
	return func() {
		r.do("clear")
		wait()
	}
}

func portsOf(requests []record) map[int]bool {
	ports := make(map[int]bool)
	for _, request := range requests {
		ports[request.Port] = true
	}
	return ports
}

func TestConnectionsAreKeptUntilAFailure(t *testing.T) {
	lengthenAttempts(t)
	r, db, _ := startNode(t)
	holdCalls(t, r, db, "first", 8)()
	holdCalls(t, r, db, "second", 8)()
	old := portsOf(r.requests(""))
	// By default, a transport keeps two. On a busy machine, it drops one now and then.
	equal(t, "most connections are reused", len(old) < 12, true)

	r.fault(reject(503, "no_leader"))
	get(t, db, "failing")
	holdCalls(t, r, db, "third", 8)()
	for port := range portsOf(r.requests("third")) {
		equal(t, "a connection is from before the failure", old[port], false)
	}
}

func TestConnectionsAreKeptAfterAnOverload(t *testing.T) {
	lengthenAttempts(t)
	r, db, _ := startNode(t)
	holdCalls(t, r, db, "first", 8)()
	r.fault(reject(429, "overloaded"))
	get(t, db, "failing")
	holdCalls(t, r, db, "second", 8)()
	equal(t, "most connections are reused", len(portsOf(r.requests(""))) < 12, true)
}

func TestConnectionThatWasBusyAtAFailureIsNotKept(t *testing.T) {
	lengthenAttempts(t)
	r, db, _ := startNode(t)
	finish := holdCalls(t, r, db, "busy", 4)
	r.fault(reject(503, "no_leader"))
	get(t, db, "failing")
	finish()
	holdCalls(t, r, db, "later", 8)()
	old := portsOf(r.requests("busy"))
	for port := range portsOf(r.requests("later")) {
		equal(t, "a connection is from before the failure", old[port], false)
	}
}

// lengthenAttempts keeps clients from retrying the requests that a proxy holds.
// Its test must not be parallel.
func lengthenAttempts(t *testing.T) {
	old := firstAttemptTimeout
	firstAttemptTimeout = maxAttemptTimeout
	t.Cleanup(func() { firstAttemptTimeout = old })
}

func TestCallsAreQueuedButNotRenewalsReleasesStreamsOrStaleReads(t *testing.T) {
	lengthenAttempts(t)
	r, _, _ := startNode(t)
	db := connect(t, Config{URLs: r.Proxied, Timeout: maxTimeout})
	var wait func()
	check(t, db.Lock(ctx, "l", func(context.Context, uint64) error {
		r.fault(matching("crowd"), holdRequest, always)
		wait = startMany(t, maxCalls+20, func() error { return errorOf(db.Add(ctx, "crowd", 1)) })
		r.awaitRequests("crowd", maxCalls)
		suspend(31 * time.Second)
		r.awaitRequests("touch", 1)
		return nil
	}, WithTTL(90*time.Second)))
	equal(t, "lock", get(t, db, "l", WithStale()), absent)
	watchKey(t, db, "l").expect(resetEvent)
	err := errorOf(db.Put(withTimeout(t, brief), "late", 1))
	if e := wantError(t, err, "timeout", ErrUnavailable, context.DeadlineExceeded); !strings.Contains(e.Detail, "behind other calls") {
		t.Errorf("the error does not name the queue: %v", e)
	}
	equal(t, "calls in progress", len(r.requests("crowd")), maxCalls)
	r.do("clear")
	wait()
	equal(t, "sum", add(t, db, "crowd"), maxCalls+21)
}
