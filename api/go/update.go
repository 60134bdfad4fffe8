package raftd

import (
	"context"
	"errors"
	"time"
)

// Update atomically replaces the value of a key with the result of change, and
// returns the value that it has stored. If the key is absent, change gets the
// zero value and false. If change fails, Update writes nothing, and returns
// that error. If T cannot hold the old value, as when a struct lacks one of its
// members, Update fails with [ErrRejected]. A map[string]any holds any object.
//
// If another write comes in between, Update calls change again with a newly
// decoded value, so change should have no side effects. If that goes on for the
// client's timeout, Update fails with [ErrConflict]. Its last try may exceed
// the timeout by a few seconds. After [ErrUnknownOutcome], an update cannot be
// repeated safely.
//
// It takes the option [WithTTL], which it requires for a key that expires.
// Without it, an expiry from a concurrent [Client.Touch] is lost.
func Update[T any](ctx context.Context, c *Client, key string, change func(old T, found bool) (T, error), opts ...Option) (T, error) {
	var zero T
	o, err := parseKeyCall("Update", key, opts, optionTTL)
	if err != nil {
		return zero, err
	}
	u := update[T]{call: c.newCall(ctx), key: key, ttl: o.ttl, change: change}
	for conflicts := 0; ; conflicts++ {
		value, stored, err := u.try(conflicts > 0)
		if err != nil {
			return zero, err
		}
		if stored {
			return value, nil
		}
		// Long pauses would let busier writers starve this one.
		pause := shorter(choosePause(conflicts/4), choosePause(3))
		if pause >= u.call.budget.left() {
			return zero, newError(ErrConflict, "condition_failed", "other calls kept changing %q for %v", key, c.timeout)
		}
		u.call.scope.sleep(pause)
	}
}

// An update holds the arguments of one call of [Update].
type update[T any] struct {
	call   call
	key    string
	ttl    time.Duration
	change func(old T, found bool) (T, error)
}

// try reads the key, calls the function, and writes. It reports whether the key
// was unchanged, so that it has stored the value.
func (u *update[T]) try(takesTurn bool) (value T, stored bool, err error) {
	if takesTurn {
		// The function ahead may be stuck, or wait for this caller. So half of
		// the time remains to go out of turn.
		leave, _ := u.call.client.updateTurns.await(u.call.scope, u.key, u.call.budget.left()/2)
		defer leave()
	}
	old, modified, err := u.read()
	if err != nil {
		return value, false, err
	}
	if value, err = u.change(old, modified != 0); err != nil {
		return value, false, err
	}
	if err := checkNotBytes(value); err != nil {
		return value, false, err
	}
	// Decoding has used the methods with a pointer receiver, as those of big.Int.
	// Without a pointer, encoding would ignore them.
	text, err := encode(&value)
	if err != nil {
		return value, false, err
	}
	_, err = u.nextCall().proposeIf(setCommand(u.key, text, u.ttl), modified, "")
	if errors.Is(err, ErrConflict) {
		return value, false, nil
	}
	return value, err == nil, err
}

// read returns the key's value and version, or zeros if the key is absent.
func (u *update[T]) read() (value T, modified uint64, err error) {
	var result getResult
	if _, err := u.nextCall().query(getQuery(u.key), false, &result); err != nil || !result.Found {
		return value, 0, err
	}
	if result.Expires != nil && u.ttl == 0 {
		return value, 0, newError(ErrRejected, "ttl_required",
			"the key %q expires, and a write would make it permanent; pass WithTTL", u.key)
	}
	if err := decode(result.Value, &value, ErrRejected); err != nil {
		return value, 0, err
	}
	copied, err := encode(&value)
	if err != nil {
		return value, 0, err
	}
	if loss := findLoss(result.Value, copied); loss != "" {
		return value, 0, newError(ErrRejected, "lossy_update",
			"in the key %q, %s does not survive decoding and encoding as %T; use a type that keeps it, such as json.RawMessage",
			u.key, loss, value)
	}
	return value, result.Modified, nil
}

// nextCall gives even the last request a whole attempt, so that mere contention
// does not end in an unknown outcome.
func (u *update[T]) nextCall() call {
	next := u.call
	least := shorter(next.budget.timeout, firstAttemptTimeout)
	next.budget = newBudget(longer(next.budget.left(), least))
	return next
}
