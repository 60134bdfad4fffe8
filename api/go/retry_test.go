package raftd

import (
	"testing"
	"time"
)

func TestTimeoutsAndPausesGrowWithEachRound(t *testing.T) {
	db := connect(t, Config{URLs: []string{"http://a.invalid", "http://b.invalid"}})
	r := newRetry(scope{ctx, db.closed}, db.pool, newBudget(maxTimeout), 0)
	pauses := make(map[time.Duration]bool)
	for i, seconds := range []time.Duration{2, 2, 4, 4, 8, 8, 16, 16, 32, 32, 60, 60, 60} {
		a, err := r.next()
		equal(t, "error", err, nil)
		equal(t, "node", a.node.url, db.pool.nodes[i%2].Load().url)
		equal(t, "timeout", a.timeout, seconds*time.Second)
		equal(t, "silence", a.silence, seconds*time.Second*5/4)

		f := &failure{status: 503}
		least, most := minPause, maxPause
		switch {
		case i == 0: // Retry-After counts once all nodes have failed.
			f.retryAfter, most = 7*time.Second, 2*minPause
		case i == 1:
			least, most = 7*time.Second, 7*time.Second
		case i > 5:
			least = maxPause / 2
		}
		pause := r.advance(f)
		if pause < least || pause > most {
			t.Errorf("pause %d is %v, want %v to %v", i, pause, least, most)
		}
		pauses[pause] = true
	}
	equal(t, "the pauses are random", len(pauses) > 10, true)
}

func TestOnlyAVeryShortCallKeepsTheConnectionsOfASilentNode(t *testing.T) {
	const justBegun = -time.Hour // The call stays young, however slow the test is.
	for _, test := range []struct {
		name      string
		age, left time.Duration
		kept      bool
	}{
		{"very short call", justBegun, 0, true},
		{"longer call", minGrace, 0, false},
		{"call that has time left", justBegun, time.Hour, false},
	} {
		db := connect(t, Config{URLs: []string{"http://a.invalid", "http://b.invalid"}})
		begin := time.Now().Add(-test.age)
		b := budget{instant{begin, toWallClock(begin)}, maxTimeout}
		r := newRetry(scope{withTimeout(t, test.left), db.closed}, db.pool, b, 0)
		silent := db.pool.nodes[0].Load()
		r.node = silent
		r.advance(connectionFailure(silent, errSilent, true))
		equal(t, "connections are kept by a "+test.name, db.pool.nodes[0].Load() == silent, test.kept)
		equal(t, "first node after a "+test.name, db.pool.first.Load(), 1)
	}
}
