package raftd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"sync/atomic"
	"testing"
	"time"
)

const (
	// waitLimit is the time after which a condition that must come true has failed.
	waitLimit = 60 * time.Second

	// brief is the timeout of a call that is meant to run out of time.
	brief = 500 * time.Millisecond

	// longTTL outlasts every test, unless that suspends the machine.
	longTTL = 1000 * time.Second
)

var (
	ctx       = context.Background()
	errCaller = errors.New("an error of the caller")
	suspended atomic.Int64
)

func TestMain(m *testing.M) {
	for _, name := range []string{"RAFTD_URLS", "RAFTD_TOKEN", "RAFTD_TLS_CA"} {
		os.Unsetenv(name)
	}
	strip := toWallClock
	toWallClock = func(t time.Time) time.Time { return strip(t).Add(time.Duration(suspended.Load())) }
	os.Exit(m.Run())
}

// suspend advances only the wall clock, as a suspension of the machine does.
// It affects all clients, so its test must not be parallel.
func suspend(d time.Duration) {
	suspended.Add(int64(d))
}

// connect returns a client that is closed with the test.
func connect(t *testing.T, config Config) *Client {
	t.Helper()
	c, err := New(config)
	check(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func withTimeout(t *testing.T, timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	t.Cleanup(cancel)
	return ctx
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s: got %.500s, want %.500s", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}

// errorOf drops the result of a call.
func errorOf[T any](_ T, err error) error {
	return err
}

// wantError checks the code of err, and that it matches exactly those errors of
// the package and of package context that classes match.
func wantError(t *testing.T, err error, code string, classes ...error) *Error {
	t.Helper()
	var e *Error
	if !errors.As(err, &e) || e.Code != code {
		t.Fatalf("got the error %v, want the code %s", err, code)
	}
	for _, target := range []error{
		ErrRejected, ErrUnknownOutcome, ErrResultOmitted, ErrLockLost, ErrNotFound, ErrConflict, ErrLocked,
		ErrUnavailable, ErrClosed, context.Canceled, context.DeadlineExceeded,
	} {
		want := false
		for _, class := range classes {
			want = want || errors.Is(class, target)
		}
		if errors.Is(err, target) != want {
			t.Fatalf("errors.Is(%q, %q) = %t", err, target, !want)
		}
	}
	equal(t, "the error has an idempotency key", e.IdempotencyKey != "", errors.Is(err, ErrUnknownOutcome))
	return e
}

// await polls until a condition holds.
func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	awaitWithin(t, waitLimit, what, condition)
}

// awaitWithin counts at most a second for each poll, so that a stall of the
// machine does not use up the limit.
func awaitWithin(t *testing.T, limit time.Duration, what string, condition func() bool) {
	t.Helper()
	for last := time.Now(); !condition(); time.Sleep(10 * time.Millisecond) {
		limit -= shorter(time.Since(last), time.Second)
		last = time.Now()
		if limit < 0 {
			t.Fatalf("still waiting for %s", what)
		}
	}
}

func receive[T any](t *testing.T, c <-chan T) (value T) {
	t.Helper()
	timer := time.NewTimer(waitLimit)
	defer timer.Stop()
	select {
	case value = <-c:
	case <-timer.C:
		t.Fatal("still waiting for a channel")
	}
	return value
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// start runs f in a goroutine.
func start(f func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	return result
}

// startMany runs f in count goroutines. The returned function waits for them.
func startMany(t *testing.T, count int, f func() error) (wait func()) {
	var results []<-chan error
	for i := 0; i < count; i++ {
		results = append(results, start(f))
	}
	return func() {
		t.Helper()
		for _, result := range results {
			check(t, receive(t, result))
		}
	}
}

func put(t *testing.T, c *Client, key string, value any, opts ...Option) (modified uint64) {
	t.Helper()
	modified, err := c.Put(ctx, key, value, opts...)
	check(t, err)
	return modified
}

// absent is the result of get for a key that does not exist.
const absent = "absent"

// get returns the JSON of a key.
func get(t *testing.T, c *Client, key string, opts ...Option) string {
	t.Helper()
	var value rawText
	_, err := c.Get(ctx, key, &value, opts...)
	if errors.Is(err, ErrNotFound) {
		return absent
	}
	check(t, err)
	return string(value)
}

// A rawText decodes to the JSON itself.
type rawText string

func (r *rawText) UnmarshalJSON(text []byte) error {
	*r = rawText(text)
	return nil
}

func add(t *testing.T, c *Client, key string, opts ...Option) int {
	t.Helper()
	sum, err := c.Add(ctx, key, 1, opts...)
	check(t, err)
	return int(sum)
}

func increment(n int, _ bool) (int, error)    { return n + 1, nil }
func ignore[T any](T) error                   { return nil }
func doNothing(context.Context, uint64) error { return nil }
func getOf(key string) object                 { return object{"op": "get", "key": key} }
func sse(event, data string) string           { return "event: " + event + "\ndata: " + data + "\n\n" }
func putEvent(key, value string, m uint64) Event {
	return Event{EventPut, Entry{key, []byte(value), m}, 0}
}
