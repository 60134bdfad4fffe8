// This program measures the Go client for ../go.py and ../java.py, and prints
// its figures as JSON. The environment variable RAFTD_URLS names one node.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"os"
	"time"

	"raftd"
)

var ctx = context.Background()

func main() {
	rounds := flag.Int("rounds", 1, "the number of measurements of each rate")
	duration := flag.Duration("duration", time.Second, "the time of each measurement")
	events := flag.Int("events", 1_000_000, "the number of events of the watch")
	puts := flag.Bool("puts", false, "only print the rate of Put, for each number of seconds in the input")
	flag.Parse()

	db, err := raftd.New(raftd.Config{})
	check(err)
	defer db.Close()
	if *puts {
		measurePuts(db)
		return
	}
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"rates": compareRates(db, newBareClient(os.Getenv("RAFTD_URLS")), *rounds, *duration),
		"heap":  measureWatch(db, *events),
	}))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
