package raftd

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// maxCalls is the number of calls that each queue of a client admits at once.
// Each call in progress has a connection.
const maxCalls = 128

// A Client is a connection to a cluster. It is safe for concurrent use.
type Client struct {
	timeout   time.Duration
	authorize func(http.Header) // hides the token from package fmt
	pool      *pool
	cluster   atomic.Pointer[cluster]

	// Stale reads work while other calls wait for a leader, large writes may
	// wait for a slow link, and a release must not wait behind any of them.
	// Renewals and streams have no queue.
	calls, staleReads, releases semaphore
	largeWrites                 window

	authorities string // the origin of the certificate authorities, for errors

	lockTurns, updateTurns turns

	mu        sync.Mutex // orders tasks.Add before tasks.Wait
	tasks     sync.WaitGroup
	closed    *trigger
	closeOnce sync.Once
}

// New returns a client. It sends no request, so it fails only if config is
// invalid.
func New(config Config) (*Client, error) {
	urls, err := config.resolveURLs()
	if err != nil {
		return nil, err
	}
	token, err := config.resolveToken()
	if err != nil {
		return nil, err
	}
	timeout, err := config.resolveTimeout()
	if err != nil {
		return nil, err
	}
	tlsConfig, authorities, err := config.resolveTLS(urls)
	if err != nil {
		return nil, err
	}
	c := &Client{
		timeout: timeout,
		authorize: func(header http.Header) {
			if token != "" {
				header.Set("Authorization", "Bearer "+token)
			}
		},
		authorities: authorities,
		pool:        newPool(urls, tlsConfig),
		calls:       make(semaphore, maxCalls),
		staleReads:  make(semaphore, maxCalls),
		releases:    make(semaphore, maxCalls),
		lockTurns:   turns{width: maxWaiters},
		updateTurns: turns{width: 1},
		closed:      newTrigger(),
	}
	c.cluster.Store(new(cluster))
	return c, nil
}

// Close ends the client's calls, watches and mirrors with [ErrClosed], deletes
// the keys of its registrations, and closes its connections. It returns nil.
//
// Close may be called again, and from the function of a watch or a lock, so it
// does not wait for those functions. A running [Client.Lock] cancels the
// context of its function, and releases the lock when that returns.
func (c *Client) Close() error {
	c.closeOnce.Do(func() {
		c.mu.Lock()
		c.closed.fire()
		c.mu.Unlock()
		c.tasks.Wait()
		c.pool.release()
	})
	return nil
}

// addTask makes Close wait for a call of c.tasks.Done. It fails if the client
// is closed.
func (c *Client) addTask() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed.fired() {
		return clientClosed()
	}
	c.tasks.Add(1)
	return nil
}

// Propose sends a command to the state machine, which applies it once. It
// decodes the result into result, unless that is nil, and returns the command's
// log index. It also returns the index with [ErrResultOmitted].
//
// It takes the option [WithIdempotencyKey].
func (c *Client) Propose(ctx context.Context, command, result any, opts ...Option) (index uint64, err error) {
	o, err := parseOptions("Propose", opts, optionIdempotencyKey)
	if err != nil {
		return 0, err
	}
	if err := checkDestination(result); err != nil {
		return 0, err
	}
	if result == nil {
		return c.newCall(ctx).propose(command, o.idempotencyKey, nil)
	}
	text := json.RawMessage("null") // A null result leaves it as it is.
	if index, err = c.newCall(ctx).propose(command, o.idempotencyKey, &text); err != nil {
		return index, err
	}
	return index, decode(text, result, ErrResultOmitted)
}

// Query sends a query to the state machine. It decodes the result into result,
// unless that is nil, and returns the log index that the result reflects.
//
// It takes the option [WithStale].
func (c *Client) Query(ctx context.Context, query, result any, opts ...Option) (index uint64, err error) {
	o, err := parseOptions("Query", opts, optionStale)
	if err != nil {
		return 0, err
	}
	if err := checkDestination(result); err != nil {
		return 0, err
	}
	text := json.RawMessage("null") // A null result leaves it as it is.
	if index, err = c.newCall(ctx).query(query, o.stale, &text); err != nil {
		return 0, err
	}
	return index, decode(text, result, ErrRejected)
}

func clientClosed() *Error {
	return newError(ErrClosed, "closed", "the client is closed")
}
