// The driver of the client for Go.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"raftd"
)

func parseMilliseconds(text string) time.Duration {
	d, err := time.ParseDuration(text + "ms")
	if err != nil {
		log.Fatal(err)
	}
	return d
}

func runCall(db *raftd.Client, verb string, d time.Duration, argument string) error {
	if verb == "lock" {
		return db.Lock(context.Background(), argument, func(context.Context, uint64) error { return nil }, raftd.WithTTL(d))
	}
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	send := db.Query
	if verb == "propose" {
		send = db.Propose
	}
	_, err := send(ctx, json.RawMessage(argument), nil)
	return err
}

func main() {
	db, err := raftd.New(raftd.Config{Timeout: parseMilliseconds(os.Args[1])})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("ready")
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 2<<20)
	for lines.Scan() {
		words := strings.SplitN(lines.Text(), " ", 4)
		go func() {
			switch err := runCall(db, words[1], parseMilliseconds(words[2]), words[3]); {
			case err == nil:
				fmt.Println(words[0], "ok")
			case errors.Is(err, raftd.ErrRejected):
				fmt.Println(words[0], "rejected", err)
			default:
				fmt.Println(words[0], "failed", err)
			}
		}()
	}
}
