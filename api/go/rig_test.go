package raftd

import (
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"sync"
	"testing"
)

// An object is a JSON object.
type object = map[string]any

// A rig is a cluster of real nodes, each behind a proxy that records requests
// and injects faults. The program tests/clients/rig.py runs it, and documents
// its calls.
type rig struct {
	URLs    []string // lead to the nodes
	Proxied []string // lead to their proxies
	CA      string   // the file of the certificate authority, with TLS

	t      *testing.T
	mu     sync.Mutex
	input  io.WriteCloser
	output *json.Decoder
}

// startRig starts a cluster, which ends with the test.
func startRig(t *testing.T, options object) *rig {
	t.Helper()
	text, err := json.Marshal(options)
	check(t, err)
	cmd := exec.Command("python3", "-B", "../../tests/clients/rig.py", string(text))
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	check(t, err)
	output, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	r := &rig{t: t, input: input, output: json.NewDecoder(output)}
	t.Cleanup(func() {
		if t.Failed() {
			r.call("print_logs", nil, nil)
		}
		input.Close()
		check(t, cmd.Wait())
	})
	if err := r.output.Decode(r); err != nil {
		t.Fatalf("the cluster has not started; run make, or set RAFTD: %v", err)
	}
	return r
}

// startNode starts a cluster of one node. The client db reaches it through the
// proxy, and direct without.
func startNode(t *testing.T) (r *rig, db, direct *Client) {
	t.Helper()
	r = startRig(t, object{"count": 1})
	return r, connect(t, Config{URLs: r.Proxied}), connect(t, Config{URLs: r.URLs})
}

// call calls a method of the rig. It may be used in any goroutine.
func (r *rig) call(name string, arguments object, result any) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	response := struct {
		Result any
		Error  string
	}{Result: result}
	err := json.NewEncoder(r.input).Encode(merge(arguments, object{"call": name}))
	if err == nil {
		err = r.output.Decode(&response)
	}
	if err != nil || response.Error != "" {
		r.t.Errorf("rig: %s: %v %s", name, err, response.Error)
	}
}

func (r *rig) do(name string)             { r.call(name, nil, nil) }
func (r *rig) doAt(name string, node int) { r.call(name, object{"node": node}, nil) }

// fault adds a fault, with the members of all parts.
func (r *rig) fault(parts ...object) { r.call("fault", merge(parts...), nil) }

// Parts of faults.
var (
	always       = object{"times": nil}
	holdRequest  = object{"hold": true}
	loseResponse = object{"cut_after": 0}
	staySilent   = object{"stall_after": 0}
)

func matching(text string) object { return object{"match": text} }

// respond replaces the response of a request, which does not reach the node.
func respond(status int, body any) object {
	return object{"status": status, "body": body, "forward": false}
}

// reject responds with an error of raftd.
func reject(status int, code string) object {
	return respond(status, object{"code": code, "detail": "injected", "outcome": "rejected"})
}

// applyAndFail lets the node apply a write, and responds with an error.
func applyAndFail(status int, code string) object {
	return object{"status": status, "body": object{"code": code, "detail": "injected", "outcome": "unknown"}}
}

func merge(parts ...object) object {
	merged := object{}
	for _, part := range parts {
		for name, value := range part {
			merged[name] = value
		}
	}
	return merged
}

// A record is a request that a proxy has received.
type record struct {
	Path, Body string
	Headers    map[string]string // with names in lower case
	Node, Port int
}

// requests returns the requests whose path or body contains match.
func (r *rig) requests(match string) (records []record) {
	r.call("requests", object{"match": match}, &records)
	return records
}

func (r *rig) awaitRequests(match string, count int) {
	r.t.Helper()
	await(r.t, "requests with "+match, func() bool { return len(r.requests(match)) >= count })
}

func (r *rig) connections() (count int) {
	r.call("connections", nil, &count)
	return count
}

func (r *rig) deadURL() (url string) {
	r.call("dead_url", nil, &url)
	return url
}
