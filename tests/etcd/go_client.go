// Creates keys beside renewals, watches and cancelled calls, all on one connection of etcd's Go client, and prints counts
// as JSON. Exits with 1 if a call fails. go_client_test.py builds and runs it.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

const callers = 16

var (
	address  = flag.String("address", "", "the node's HOST:PORT")
	renewals = flag.Int64("renewals", 1, "the number of renewals after which the program ends")
	caFile   = flag.String("ca", "", "use TLS, and trust this authority")
	certFile = flag.String("cert", "", "the client's certificate")
	keyFile  = flag.String("key", "", "the client's key")
)

var counts struct {
	Connections  int64 `json:"connections"`
	Creations    int64 `json:"creations"`
	AppliedTwice int64 `json:"applied_twice"`
	Events       int64 `json:"events"`
	Renewals     int64 `json:"renewals"`
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// loadTLS returns a configuration that offers the same protocols as MinIO, or nil without -ca.
func loadTLS() *tls.Config {
	if *caFile == "" {
		return nil
	}
	authority, err := os.ReadFile(*caFile)
	check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	certificate, err := tls.LoadX509KeyPair(*certFile, *keyFile)
	check(err)
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}, NextProtos: []string{"http/1.1", "h2"}}
}

func dial(ctx context.Context, _ string) (net.Conn, error) {
	atomic.AddInt64(&counts.Connections, 1)
	return new(net.Dialer).DialContext(ctx, "tcp", *address)
}

// create creates a key that no other call uses. If the key exists, the library has repeated a call that took effect.
func create(client *clientv3.Client) {
	key := fmt.Sprint("key/", atomic.AddInt64(&counts.Creations, 1))
	isAbsent := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
	response, err := client.Txn(context.Background()).If(isAbsent).Then(clientv3.OpPut(key, "")).Commit()
	check(err)
	if !response.Succeeded {
		atomic.AddInt64(&counts.AppliedTwice, 1)
	}
}

// renew renews the lease, and sometimes abandons a watch or a read. The library resets a stream for each of these.
func renew(client *clientv3.Client, lease clientv3.LeaseID) {
	_, err := client.KeepAliveOnce(context.Background(), lease)
	check(err)
	switch atomic.AddInt64(&counts.Renewals, 1) % 8 {
	case 0:
		watcher := clientv3.NewWatcher(client)
		created := <-watcher.Watch(context.Background(), "other", clientv3.WithCreatedNotify())
		check(created.Err())
		watcher.Close()
	case 1:
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(100*time.Microsecond, cancel)
		client.Get(ctx, "other")
	}
}

func main() {
	flag.Parse()
	client, err := clientv3.New(clientv3.Config{
		Endpoints:   []string{*address},
		TLS:         loadTLS(),
		DialTimeout: 30 * time.Second,
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial), grpc.WithBlock()},
	})
	check(err)
	lease, err := client.Grant(context.Background(), 600)
	check(err)
	changes := client.Watch(context.Background(), "key/", clientv3.WithPrefix(), clientv3.WithRev(1))

	var group sync.WaitGroup
	repeat := func(call func()) {
		defer group.Done()
		for call(); atomic.LoadInt64(&counts.Renewals) < *renewals; {
			call()
		}
	}
	for i := 0; i < callers; i++ {
		group.Add(2)
		go repeat(func() { create(client) })
		go repeat(func() { renew(client, lease.ID) })
	}
	group.Wait()

	for change := range changes {
		check(change.Err())
		if counts.Events += int64(len(change.Events)); counts.Events >= counts.Creations {
			break
		}
	}
	check(json.NewEncoder(os.Stdout).Encode(&counts))
}
