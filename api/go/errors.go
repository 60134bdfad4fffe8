package raftd

import (
	"encoding/json"
	"errors"
	"fmt"
)

// Each error of the package matches exactly one of these in [errors.Is].
var (
	// ErrRejected means that the call had no effect, and never will.
	ErrRejected = errors.New("raftd: rejected")

	// ErrUnknownOutcome means that a write may have taken effect, or still may.
	// It is safe to repeat the call with the IdempotencyKey of the [Error], until
	// that expires. If the repetition is rejected, the outcome is still unknown.
	ErrUnknownOutcome = errors.New("raftd: unknown outcome")

	// ErrResultOmitted means that a write was applied, but that the cluster has
	// not kept its result for a retry, or that the result does not decode.
	ErrResultOmitted = errors.New("raftd: result omitted")

	// ErrLockLost means that a lock was lost before its release, so that
	// another client may have held it meanwhile.
	ErrLockLost = errors.New("raftd: lock lost")
)

// Each of these errors also matches [ErrRejected].
var (
	// ErrNotFound means that the key does not exist.
	ErrNotFound = fmt.Errorf("%w: key not found", ErrRejected)

	// ErrConflict means that a condition did not hold.
	ErrConflict = fmt.Errorf("%w: conflict", ErrRejected)

	// ErrLocked means that the time of [WithWait] is over, and the lock has
	// another holder. It also matches [ErrConflict].
	ErrLocked = fmt.Errorf("%w: locked", ErrConflict)

	// ErrUnavailable means that no node served the call in time.
	ErrUnavailable = fmt.Errorf("%w: unavailable", ErrRejected)

	// ErrClosed means that the client or the mirror is closed.
	ErrClosed = fmt.Errorf("%w: closed", ErrRejected)
)

// An Error describes why a call has failed. Use [errors.Is] to learn whether
// the call took effect.
type Error struct {
	Code           string // a stable name for programs, from raftd's docs/errors.md
	Detail         string // an explanation for people
	Status         int    // the HTTP status of a node's error, or 0
	IdempotencyKey string // the key of a write whose outcome is unknown

	class   error // one of the package's variables
	unknown bool  // whether ErrUnknownOutcome replaces class
	cause   error // the error of the caller's context, a *Refusal, or nil
}

// Error returns the code and the detail.
func (e *Error) Error() string {
	if e.unknown {
		return fmt.Sprintf("raftd: the write with the idempotency key %q may or may not take effect: %s: %s",
			e.IdempotencyKey, e.Code, e.Detail)
	}
	return fmt.Sprintf("raftd: %s: %s", e.Code, e.Detail)
}

// Is reports whether target is one of the package's errors that describe e.
func (e *Error) Is(target error) bool {
	if e.unknown {
		return target == ErrUnknownOutcome
	}
	return errors.Is(e.class, target)
}

// Unwrap returns the error of the context that ended the call, a service's
// [*Refusal], or nil.
func (e *Error) Unwrap() error {
	return e.cause
}

// A Refusal is the reason that the handler of a service gave for rejecting a
// command or query. Use [errors.As] to find it in an error.
type Refusal struct {
	Code string          // empty if the handler gave none
	Data json.RawMessage // nil if the handler gave none
}

// Error returns the code.
func (r *Refusal) Error() string {
	if r.Code == "" {
		return "raftd: refused"
	}
	return "raftd: refused: " + r.Code
}

func newError(class error, code, format string, args ...any) *Error {
	return &Error{Code: code, Detail: fmt.Sprintf(format, args...), class: class}
}

func invalidArgument(format string, args ...any) error {
	return newError(ErrRejected, "invalid_argument", format, args...)
}

func keyNotFound(key string) error {
	return newError(ErrNotFound, "key_not_found", "there is no key %q", key)
}

// hasCode reports whether err is an [*Error] with this code.
func hasCode(err error, code string) bool {
	var e *Error
	return errors.As(err, &e) && e.Code == code
}

// unknownOutcome returns the error of a write that ended with err after an
// attempt that may have applied it.
func unknownOutcome(err *Error, idempotencyKey string) *Error {
	unknown := *err
	unknown.unknown = true
	unknown.IdempotencyKey = idempotencyKey
	if _, ok := err.cause.(*Refusal); ok {
		unknown.cause = nil // The refusal of one attempt settles no other.
	}
	return &unknown
}

// asRejection returns err as an [ErrRejected], which Lock promises for each
// failure. The caller never gets the lock, but its key may remain.
func asRejection(err error) error {
	var e *Error
	if errors.Is(err, ErrRejected) || !errors.As(err, &e) {
		return err
	}
	rejection := *e
	rejection.unknown = false
	rejection.IdempotencyKey = ""
	if !errors.Is(rejection.class, ErrRejected) {
		rejection.class = ErrRejected
	}
	return &rejection
}
