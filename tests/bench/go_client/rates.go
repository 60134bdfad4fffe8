package main

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftd"
)

const goroutines = 64

var value = strings.Repeat("x", 100)

// A bareClient sends the same requests as the package, and decodes their
// responses. It has no timeout, and never retries.
type bareClient struct {
	http    http.Client
	url     string
	cluster string
}

func newBareClient(url string) *bareClient {
	c := &bareClient{url: url}
	c.http.Transport = &http.Transport{MaxIdleConnsPerHost: goroutines, DisableCompression: true}
	resp, err := c.http.Get(url + "/v1/status")
	check(err)
	resp.Body.Close()
	c.cluster = resp.Header.Get("Raft-Cluster")
	return c
}

type operation struct {
	Op    string `json:"op"`
	Key   string `json:"key"`
	Value string `json:"value,omitempty"`
	Meta  bool   `json:"meta,omitempty"`
}

func (c *bareClient) post(path string, op operation, header http.Header) (string, error) {
	body, err := json.Marshal(op)
	if err != nil {
		return "", err
	}
	req, err := http.NewRequest(http.MethodPost, c.url+path+"?timeout=2000ms", bytes.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header = header
	header.Set("Content-Type", "application/json")
	header.Set("Raft-Cluster", c.cluster)
	resp, err := c.http.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s: %v", resp.Status, body, err)
	}
	var response struct {
		Index  uint64
		Result struct{ Value string }
	}
	err = json.Unmarshal(body, &response)
	return response.Result.Value, err
}

func (c *bareClient) put(key string) error {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		return err
	}
	header := http.Header{"Idempotency-Key": {hex.EncodeToString(id[:])}}
	_, err := c.post("/v1/propose", operation{Op: "set", Key: key, Value: value}, header)
	return err
}

func (c *bareClient) get(key string) error {
	return checkValue(c.post("/v1/query", operation{Op: "get", Key: key, Meta: true}, http.Header{}))
}

func checkValue(got string, err error) error {
	if err == nil && got != value {
		return fmt.Errorf("got the value %q", got)
	}
	return err
}

// compareRates returns, for Put and Get, the rates of the package and of the
// bare client in each round.
func compareRates(db *raftd.Client, bare *bareClient, rounds int, duration time.Duration) map[string][][2]float64 {
	get := func(key string) error {
		var got string
		_, err := db.Get(ctx, key, &got)
		return checkValue(got, err)
	}
	compare := func(calls ...func(key string) error) (rates [][2]float64) {
		for round := 0; round <= rounds; round++ {
			var pair [2]float64
			for _, i := range []int{round % 2, 1 - round%2} {
				pair[i] = measureRate(calls[i], duration)
			}
			rates = append(rates, pair)
		}
		return rates[1:] // The first round opens the connections.
	}
	return map[string][][2]float64{"Put": compare(newPut(db), bare.put), "Get": compare(get, bare.get)}
}

// measurePuts reads numbers of seconds until the input ends. For each, it calls
// Put for that time, and prints the rate.
func measurePuts(db *raftd.Client) {
	for {
		var seconds float64
		_, err := fmt.Scanln(&seconds)
		if err == io.EOF {
			return
		}
		check(err)
		fmt.Println(measureRate(newPut(db), time.Duration(seconds*float64(time.Second))))
	}
}

func newPut(db *raftd.Client) func(key string) error {
	return func(key string) error {
		_, err := db.Put(ctx, key, value)
		return err
	}
}

// measureRate returns the calls per second. Each goroutine has its own key, and
// makes at least one call.
func measureRate(call func(key string) error, duration time.Duration) float64 {
	var calls atomic.Int64
	var wg sync.WaitGroup
	start := time.Now()
	for i := 0; i < goroutines; i++ {
		wg.Add(1)
		go func(key string) {
			defer wg.Done()
			for more := true; more; more = time.Since(start) < duration {
				check(call(key))
				calls.Add(1)
			}
		}(fmt.Sprint("rate/", i))
	}
	wg.Wait()
	return float64(calls.Load()) / time.Since(start).Seconds()
}
