// The peer in Go; ../../java_peers_test.py describes its commands.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strings"

	"raftd"
)

var ctx = context.Background()

func holdLock(db *raftd.Client, name string) error {
	return db.Lock(ctx, name, func(_ context.Context, fence uint64) error {
		fmt.Println(fence)
		_, err := io.Copy(io.Discard, os.Stdin)
		return err
	}, raftd.WithWait(0))
}

func copyValues(db *raftd.Client, from, to string) error {
	entries, err := db.List(ctx, from)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		var value any
		if err := entry.Decode(&value); err != nil {
			return err
		}
		if _, err := db.Put(ctx, to+strings.TrimPrefix(entry.Key, from), value); err != nil {
			return err
		}
	}
	return nil
}

func main() {
	db, err := raftd.New(raftd.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	if os.Args[1] == "lock" {
		err = holdLock(db, os.Args[2])
	} else {
		err = copyValues(db, os.Args[2], os.Args[3])
	}
	if errors.Is(err, raftd.ErrLocked) {
		os.Exit(4)
	} else if err != nil {
		log.Fatal(err)
	}
}
