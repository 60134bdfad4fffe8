package raftd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestCanceledWritesLeaveTheWindow(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", 1_000_000) // Two such writes fill the window.
	r, _, _ := startNode(t)
	db := connect(t, Config{URLs: r.Proxied})
	r.fault(holdRequest, always, object{"match": "held", "forward": false})
	held, cancel := context.WithCancel(ctx)
	defer cancel()
	wait := startMany(t, 4, func() error {
		if _, err := db.Put(held, "held", large); !errors.Is(err, context.Canceled) {
			return fmt.Errorf("a canceled write has ended with %v", err)
		}
		return nil
	})
	r.awaitRequests("held", 2)
	cancel()
	wait()
	put(t, db, "k", large)
}
