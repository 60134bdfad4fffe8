package raftd_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"time"

	"raftd"
)

// Released programs rely on these declarations. This file stops compiling if
// one of them changes.

type opt = raftd.Option

var _ interface {
	Close() error
	Propose(context.Context, any, any, ...opt) (uint64, error)
	Query(context.Context, any, any, ...opt) (uint64, error)
	Get(context.Context, string, any, ...opt) (uint64, error)
	List(context.Context, string, ...opt) ([]raftd.Entry, error)
	Put(context.Context, string, any, ...opt) (uint64, error)
	Delete(context.Context, string, ...opt) (bool, error)
	DeletePrefix(context.Context, string, ...opt) (int, error)
	Touch(context.Context, string, time.Duration, ...opt) (bool, error)
	Add(context.Context, string, int64, ...opt) (int64, error)
	History(context.Context, string, ...opt) (raftd.History, error)
	HistoryPrefix(context.Context, string, ...opt) (raftd.History, error)
	Revert(context.Context, string, raftd.Before, ...opt) (raftd.Reverted, error)
	RevertPrefix(context.Context, string, raftd.Before, ...opt) (raftd.Reverted, error)
	Watch(context.Context, string, func(raftd.Event) error, ...opt) error
	WatchPrefix(context.Context, string, func(raftd.Event) error, ...opt) error
	WatchQuery(context.Context, any, func(raftd.Result) error, ...opt) error
	Lock(context.Context, string, func(context.Context, uint64) error, ...opt) error
	Register(context.Context, string, any, ...opt) (*raftd.Registration, error)
	Mirror(context.Context, string) (*raftd.Mirror, error)
	MirrorWithOptions(context.Context, string, ...opt) (*raftd.Mirror, error)
} = (*raftd.Client)(nil)

var _ interface {
	Close() error
	Connected() bool
	Get(string, any) (uint64, error)
	List() ([]raftd.Entry, error)
	Changed() <-chan struct{}
} = (*raftd.Mirror)(nil)

var (
	_ interface{ Close() error }                = (*raftd.Registration)(nil)
	_ func(raftd.Config) (*raftd.Client, error) = raftd.New

	_ func(context.Context, *raftd.Client, string, func(int, bool) (int, error), ...opt) (int, error) = raftd.Update[int]

	_ = []func() opt{raftd.IfAbsent, raftd.WithDryRun, raftd.WithStale}
	_ = []func(time.Duration) opt{raftd.WithTTL, raftd.WithWait}
	_ = []func(...string) opt{raftd.Except}
	_ = []opt{raftd.IfModified(uint64(0)), raftd.WithIdempotencyKey(""), raftd.WithStatus(func(error) {})}

	_ = raftd.Config{URLs: []string{}, Token: "", TLS: &tls.Config{}, Timeout: time.Second}
	_ = raftd.Event{Entry: raftd.Entry{Key: "", Value: json.RawMessage{}, Modified: uint64(0)}, Index: uint64(0)}
	_ = []raftd.EventType{raftd.Event{}.Type, raftd.EventReset, raftd.EventPut, raftd.EventDelete, raftd.EventSynced}
	_ = raftd.Result{Value: json.RawMessage{}, Index: uint64(0)}
	_ = []func(any) error{raftd.Entry{}.Decode, raftd.Event{}.Decode, raftd.Result{}.Decode}
	_ = raftd.History{Changes: []raftd.Change{}, Since: uint64(0), SinceTime: time.Time{}}
	_ = raftd.Change{
		Type: raftd.ChangePut, Key: "", Index: uint64(0), Time: time.Time{}, Author: "",
		Previous: json.RawMessage{}, Value: json.RawMessage{},
	}
	_ = []raftd.ChangeType{raftd.ChangeDelete, raftd.ChangeDeletePrefix, raftd.ChangeExpires, raftd.ChangePurged}
	_ = []func(any) error{raftd.Change{}.Decode, raftd.Change{}.DecodePrevious}
	_ = []raftd.Before{raftd.BeforeIndex(uint64(0)), raftd.BeforeTime(time.Time{})}
	_ = raftd.Reverted{Keys: []string{}, Restored: int(0), Deleted: int(0), Skipped: []string{}, SkippedCount: int(0)}
	_ = raftd.Reverted{Revertible: false}
	_ = []error{
		raftd.ErrRejected, raftd.ErrUnknownOutcome, raftd.ErrResultOmitted, raftd.ErrLockLost,
		raftd.ErrNotFound, raftd.ErrConflict, raftd.ErrLocked, raftd.ErrUnavailable, raftd.ErrClosed,
		&raftd.Error{Code: "", Detail: "", Status: int(0), IdempotencyKey: ""},
		&raftd.Refusal{Code: "", Data: json.RawMessage{}},
	}
)
