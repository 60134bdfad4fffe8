package raftd

import "sync/atomic"

// A cluster holds what the client has learned about the cluster at its URLs.
// After a restore from a backup, another cluster responds there, and the client
// replaces this value.
type cluster struct {
	id    atomic.Pointer[string] // nil before the first response
	index atomic.Uint64          // the highest log index seen
}

// recordID keeps the first ID that a node sends.
func (c *cluster) recordID(id string) {
	if id != "" && c.id.Load() == nil {
		first := id // Only this copy is allocated.
		c.id.CompareAndSwap(nil, &first)
	}
}

func (c *cluster) recordIndex(index uint64) {
	for {
		seen := c.index.Load()
		if index <= seen || c.index.CompareAndSwap(seen, index) {
			return
		}
	}
}
