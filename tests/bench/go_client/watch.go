package main

import (
	"errors"
	"fmt"
	"runtime"

	"raftd"
)

// batchSize is the number of keys that each transaction writes.
const batchSize = 1000

// measureWatch returns the bytes of the live heap after each tenth of the
// events of one watch.
func measureWatch(db *raftd.Client, events int) (heap []uint64) {
	var batch []operation
	for i := 0; i < batchSize; i++ {
		batch = append(batch, operation{Op: "set", Key: fmt.Sprint("watch/", i), Value: value})
	}
	errDone := errors.New("done")
	puts, written := 0, 0
	err := db.WatchPrefix(ctx, "watch/", func(event raftd.Event) error {
		switch {
		case event.Type == raftd.EventSynced && puts >= written:
			written += batchSize
			_, err := db.Propose(ctx, map[string]any{"op": "txn", "then": batch}, nil)
			return err
		case event.Type == raftd.EventPut:
			if puts++; puts%(events/10) == 0 {
				heap = append(heap, measureHeap())
			}
			if puts == events {
				return errDone
			}
		}
		return nil
	})
	if err != errDone {
		check(err)
	}
	return heap
}

func measureHeap() uint64 {
	runtime.GC()
	runtime.GC() // Empties the pools of package sync.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}
