package raftd_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"raftd"
)

var (
	ctx = context.Background()
	db  *raftd.Client
)

func Example() {
	db, err := raftd.New(raftd.Config{URLs: []string{"http://node1:8001", "http://node2:8001", "http://node3:8001"}})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	if _, err := db.Put(ctx, "color", "blue"); err != nil {
		log.Fatal(err)
	}
	var color string
	if _, err := db.Get(ctx, "color", &color); err != nil {
		log.Fatal(err)
	}
	fmt.Println(color)
}

func ExampleUpdate() {
	guests, err := raftd.Update(ctx, db, "guests", func(guests []string, found bool) ([]string, error) {
		return append(guests, "Ann"), nil
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(guests)
}

func ExampleWithIdempotencyKey() {
	orders, err := db.Add(ctx, "orders", 1)
	var e *raftd.Error
	if errors.Is(err, raftd.ErrUnknownOutcome) && errors.As(err, &e) {
		orders, err = db.Add(ctx, "orders", 1, raftd.WithIdempotencyKey(e.IdempotencyKey))
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(orders)
}

func ExampleRefusal() {
	_, err := db.Propose(ctx, map[string]any{"op": "book", "seat": "a"}, nil)
	var refusal *raftd.Refusal
	if errors.As(err, &refusal) && refusal.Code == "taken" {
		fmt.Println("choose another seat")
	} else if err != nil {
		log.Fatal(err)
	}
}

func ExampleClient_WatchPrefix() {
	err := db.WatchPrefix(ctx, "workers/", func(event raftd.Event) error {
		fmt.Printf("%s %s %s\n", event.Type, event.Key, event.Value)
		return nil
	}, raftd.WithStatus(func(err error) {
		if err != nil {
			log.Print("reconnecting: ", err)
		}
	}))
	log.Print("the watch has ended: ", err)
}

func ExampleClient_Lock() {
	err := db.Lock(ctx, "locks/report", func(held context.Context, fence uint64) error {
		for part := 0; part < 3 && held.Err() == nil; part++ {
			fmt.Println("writing part", part, "with the fencing token", fence)
		}
		return held.Err()
	}, raftd.WithWait(time.Minute))
	if errors.Is(err, raftd.ErrLocked) {
		fmt.Println("another process is writing the report")
	} else if err != nil {
		log.Fatal(err)
	}
}

func ExampleClient_Register() {
	registration, err := db.Register(ctx, "workers/1", "10.0.0.1:9000")
	if err != nil {
		log.Fatal(err)
	}
	defer registration.Close()
	<-ctx.Done()
}

func ExampleMirror_Changed() {
	workers, err := db.Mirror(ctx, "workers/")
	if err != nil {
		log.Fatal(err)
	}
	defer workers.Close()
	for {
		changed := workers.Changed()
		entries, err := workers.List()
		if err != nil {
			log.Print("the mirror has ended: ", err)
			return
		}
		fmt.Println(len(entries), "workers")
		<-changed
	}
}
