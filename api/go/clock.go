package raftd

import (
	"context"
	"time"
)

// pollInterval is how often a long wait reads the clocks, because timers stand
// still while the machine is suspended.
const pollInterval = 100 * time.Millisecond

// readWallClock returns the time without its monotonic reading. Tests replace
// it to simulate a suspension.
var readWallClock = func() time.Time { return time.Now().Round(0) }

// An instant is a reading of both clocks. The monotonic clock stops while the
// machine is suspended, and the wall clock can be set back.
type instant struct {
	monotonic, wall time.Time
}

func now() instant {
	return instant{time.Now(), readWallClock()}
}

// age returns the time since i, by the clock that has advanced more.
func (i instant) age() time.Duration {
	return longer(time.Since(i.monotonic), readWallClock().Sub(i.wall))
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
