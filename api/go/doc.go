// Package raftd is a client for a raftd cluster. It has keys, watches, locks
// and registrations for the default state machine, and commands and queries for
// any other. Its manual is raftd's docs/go.md.
//
// Create one [Client], and share it. It changes nodes when one fails, and
// applies each write once or reports its outcome as unknown.
//
// # Values
//
// Values, commands, queries and results are JSON, as package encoding/json
// converts them. A number that is decoded into an interface becomes a
// [json.Number], so that large integers stay exact. To send JSON that is
// already encoded, or to get it undecoded, pass a [json.RawMessage]. A []byte is
// rejected as a whole value, command or query; inside one, it becomes base64
// text. A string that is not UTF-8 is rejected. Decoding keeps the members of a
// map or struct that the JSON lacks, so decode into a new value.
//
// # Time
//
// A call ends with its context or after the Timeout of the [Config], whichever
// is first. Its error matches that of the context only if the context ended it.
//
// The exception is the deletion of the key of a lock or a registration, also
// after a failed acquisition or at Close. During an outage, it retries for up to
// the key's time to live, even after the context has ended.
//
// # Errors
//
// Each error of the package is an [*Error], and matches exactly one of
// [ErrRejected], [ErrUnknownOutcome], [ErrResultOmitted] and [ErrLockLost],
// which shows whether the call took effect. The errors of the caller's own
// functions are returned unchanged.
package raftd
