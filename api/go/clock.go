package raftd

import (
	"context"
	"time"
)

// pollInterval is how often a long wait reads the clocks, because timers stand
// still while the machine is suspended.
const pollInterval = 100 * time.Millisecond

// toWallClock strips the monotonic reading from t. Tests replace it to simulate
// a suspension.
var toWallClock = func(t time.Time) time.Time { return t.Round(0) }

// An instant is a reading of both clocks. The monotonic clock stops while the
// machine is suspended, and the wall clock can be set back.
type instant struct {
	monotonic, wall time.Time
}

func now() instant {
	t := time.Now()
	return instant{t, toWallClock(t)}
}

// age returns the time since i, by the clock that has advanced more.
func (i instant) age() time.Duration {
	end := now()
	return longer(end.monotonic.Sub(i.monotonic), end.wall.Sub(i.wall))
}

// pollUntil waits until left returns no positive time. It reports whether that
// happened before ctx ended.
func pollUntil(ctx context.Context, left func() time.Duration) bool {
	for ctx.Err() == nil {
		d := left()
		if d <= 0 {
			return true
		}
		timer := time.NewTimer(shorter(d, pollInterval))
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
		}
	}
	return false
}

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}

func longer(a, b time.Duration) time.Duration {
	if a > b {
		return a
	}
	return b
}
