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
	"sync/atomic"
	"time"

	"raftd"
)

var mirror atomic.Pointer[raftd.Mirror]

func parseMilliseconds(text string) time.Duration {
	d, err := time.ParseDuration(text + "ms")
	if err != nil {
		log.Fatal(err)
	}
	return d
}

// runCall returns the outcome of a call, which counts if the error is nil.
func runCall(db *raftd.Client, verb string, d time.Duration, argument string) (outcome string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	switch verb {
	case "lock", "hold":
		err = db.Lock(context.Background(), argument, func(held context.Context, _ uint64) error {
			if verb == "hold" {
				<-held.Done()
			}
			return nil
		}, raftd.WithTTL(d))
	case "mirror":
		var m *raftd.Mirror
		if argument == "stale" {
			m, err = db.MirrorWithOptions(ctx, "", raftd.WithStale())
		} else {
			m, err = db.Mirror(ctx, "")
		}
		mirror.Store(m)
	case "peek":
		connected := mirror.Load().Connected()
		var value int
		_, err = mirror.Load().Get(argument, &value)
		return fmt.Sprint("ok ", connected, value), err
	case "propose":
		_, err = db.Propose(ctx, json.RawMessage(argument), nil)
	default:
		_, err = db.Query(ctx, json.RawMessage(argument), nil)
	}
	return "ok", err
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
			switch outcome, err := runCall(db, words[1], parseMilliseconds(words[2]), words[3]); {
			case err == nil:
				fmt.Println(words[0], outcome)
			case errors.Is(err, raftd.ErrRejected):
				fmt.Println(words[0], "rejected", err)
			default:
				fmt.Println(words[0], "failed", err)
			}
		}()
	}
}
