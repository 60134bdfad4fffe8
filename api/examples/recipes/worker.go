// A worker for several machines (docs/recipes.md). The one that holds the lock works, and follows the configuration in the key
// config/job. The last loop competes for the lock again after an error, such as its loss in a long outage.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"raftd"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	db, err := raftd.New(raftd.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	work := func(held context.Context, fence uint64) error {
		config, err := db.Mirror(held, "config/")
		if err != nil {
			return err
		}
		defer config.Close()
		for ; held.Err() == nil; time.Sleep(time.Second) {
			job := struct{ Threads int }{Threads: 1}
			if _, err := config.Get("config/job", &job); err != nil && !errors.Is(err, raftd.ErrNotFound) {
				return err
			}
			log.Printf("working with %d threads under the fence %d", job.Threads, fence)
		}
		return held.Err()
	}
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		log.Print(db.Lock(ctx, "locks/job", work))
	}
}
