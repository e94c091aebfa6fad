// Command go-load puts load on a cluster through etcd's Go client, for the go-* rows of bench/side-by-side.
//
// It prints "ready" once it has connected and logged in, and "done ERRORS" after the load, so that the caller can measure the
// members in between. The latency of each successful call follows, in milliseconds, one per line.
// The fleet rows have a dialogue of their own; see runFleet.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const timeout = 30 * time.Second

var (
	endpoints   = flag.String("endpoints", "http://127.0.0.1:2379", "comma-separated client URLs")
	caFile      = flag.String("cacert", "", "CA file; enables TLS")
	certFile    = flag.String("cert", "", "client certificate file")
	keyFile     = flag.String("key", "", "client key file")
	user        = flag.String("user", "", "NAME:PASSWORD to log in with")
	operation   = flag.String("operation", "put", "put, range, list, connect or fleet")
	connections = flag.Int("connections", 12, "connections, spread over the endpoints")
	callers     = flag.Int("callers", 240, "concurrent callers, spread over the connections")
	prefix      = flag.String("prefix", "bench/", "prefix of the keys")
	keys        = flag.Int("keys", 10000, "number of keys")
	valueSize   = flag.Int("value-size", 256, "bytes per value")
	rate        = flag.Int64("rate", 0, "calls per second; 0 is unlimited")
	total       = flag.Int64("total", 0, "stop after this many calls; 0 is unlimited")
	duration    = flag.Duration("duration", 5*time.Second, "stop after this time")
)

// A connection is a client of one member, and the settings to open another like it.
type connection struct {
	*clientv3.Client
	config clientv3.Config
}

type call func(ctx context.Context, to connection, key string) error

func main() {
	flag.Parse()
	urls := strings.Split(*endpoints, ",")
	if *operation == "fleet" {
		runFleet(urls)
		return
	}

	send := callOf(*operation)
	pool := make([]connection, *connections)
	for i := range pool {
		var err error
		if pool[i], err = connect(configOf(urls[i%len(urls)])); err != nil {
			log.Fatal(err)
		}
	}

	fmt.Println("ready")
	latencies, failures := run(pool, send)
	fmt.Println("done", failures)

	output := bufio.NewWriter(os.Stdout)
	defer output.Flush()
	for _, ofCaller := range latencies {
		for _, latency := range ofCaller {
			fmt.Fprintf(output, "%.3f\n", latency.Seconds()*1000)
		}
	}
}

// With a choice, each server would take another curve, and their handshakes could not be compared.
var curves = []tls.CurveID{tls.X25519}

func configOf(url string) clientv3.Config {
	config := clientv3.Config{Endpoints: []string{url}, DialTimeout: timeout}
	config.Username, config.Password, _ = strings.Cut(*user, ":")
	if *caFile != "" {
		var err error
		files := transport.TLSInfo{TrustedCAFile: *caFile, CertFile: *certFile, KeyFile: *keyFile}
		if config.TLS, err = files.ClientConfig(); err != nil {
			log.Fatal(err)
		}
		config.TLS.CurvePreferences = curves
	}
	return config
}

// connect also makes one cheap call, because the client dials lazily.
func connect(config clientv3.Config) (connection, error) {
	client, err := clientv3.New(config)
	if err != nil {
		return connection{}, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if _, err = client.Get(ctx, *prefix, clientv3.WithSerializable()); err != nil {
		client.Close()
	}
	return connection{client, config}, err
}

func callOf(name string) call {
	switch name {
	case "put":
		value := strings.Repeat("v", *valueSize)
		return func(ctx context.Context, to connection, key string) error {
			_, err := to.Put(ctx, key, value)
			return err
		}
	case "range":
		return func(ctx context.Context, to connection, key string) error {
			_, err := to.Get(ctx, key)
			return err
		}
	case "list":
		return func(ctx context.Context, to connection, _ string) error {
			_, err := to.Get(ctx, *prefix, clientv3.WithPrefix())
			return err
		}
	case "connect":
		return func(_ context.Context, to connection, _ string) error {
			another, err := connect(to.config)
			if err == nil {
				another.Close()
			}
			return err
		}
	}
	log.Fatalf("no such operation: %s", name)
	return nil
}

// run lets each caller send its next call as soon as the previous one has returned and the rate allows.
func run(pool []connection, send call) (latencies [][]time.Duration, failures int64) {
	latencies = make([][]time.Duration, *callers)
	var started int64
	var running sync.WaitGroup
	begin := time.Now()
	for caller := range latencies {
		running.Add(1)
		go func(caller int) {
			defer running.Done()
			random := rand.New(rand.NewSource(int64(caller)))
			for time.Since(begin) < *duration {
				number := atomic.AddInt64(&started, 1)
				if *total > 0 && number > *total {
					return
				}
				if *rate > 0 {
					time.Sleep(time.Until(begin.Add(time.Duration(number) * time.Second / time.Duration(*rate))))
				}
				ctx, cancel := context.WithTimeout(context.Background(), timeout)
				sent := time.Now()
				if send(ctx, pool[caller%len(pool)], fmt.Sprintf("%s%08d", *prefix, random.Intn(*keys))) == nil {
					latencies[caller] = append(latencies[caller], time.Since(sent))
				} else {
					atomic.AddInt64(&failures, 1)
				}
				cancel()
			}
		}(caller)
	}
	running.Wait()
	return latencies, failures
}
