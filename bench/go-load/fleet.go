package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	groupSize = 100

	// Each key changes this often while clients are reconnecting.
	missedChanges = 3

	// This many clients join at once at the start. Nothing limits their reconnections.
	joinWidth = 200

	settleTimeout = 3 * time.Minute
)

var careless = flag.Bool("careless", false, "fleet: come back after the lease has expired, and watch from the current revision")

// A fleet is a set of agents and a writer of the keys that they watch: one key for all, and one for each group.
type fleet struct {
	agents []*agent
	writer *session

	// The version that the latest put has given each key.
	versions map[string]*atomic.Int64
}

// runFleet prints "current" once all agents have joined. For each line of input, it changes the keys, and prints the same when all
// agents have caught up. At the end of the input, it prints the lost leases, lost events, repeated events and connections made.
func runFleet(urls []string) {
	f := fleet{writer: newSession(urls, 0), versions: map[string]*atomic.Int64{}}
	joining := make(chan struct{}, joinWidth)
	for number := 0; number < *connections; number++ {
		keys := []string{*prefix + "config", fmt.Sprintf("%sgroups/%d", *prefix, number/groupSize)}
		for _, key := range keys {
			f.versions[key] = new(atomic.Int64)
		}
		f.agents = append(f.agents, newAgent(newSession(urls, number), number, keys))
		joining <- struct{}{}
		go f.agents[number].run(func() { <-joining })
	}

	f.settle()
	for input := bufio.NewScanner(os.Stdin); input.Scan(); f.settle() {
		for i := 0; i < missedChanges; i++ {
			f.changeKeys()
		}
	}
	f.report()
}

// settle ends with one more change, which reveals a gap before it.
func (f *fleet) settle() {
	if !f.await(func(a *agent) bool { return a.isServed() }) {
		log.Fatalf("some clients were not served within %v", settleTimeout)
	}
	f.changeKeys()
	f.await(func(a *agent) bool { return a.isServed() && f.outstanding(a) == 0 })
	fmt.Println("current")
}

func (f *fleet) await(holds func(*agent) bool) bool {
	deadline := time.Now().Add(settleTimeout)
	for _, a := range f.agents {
		for ; !holds(a); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				return false
			}
		}
	}
	return true
}

func (f *fleet) outstanding(a *agent) (events int64) {
	for _, w := range a.watches {
		if behind := f.versions[w.key].Load() - w.version.Load(); behind > 0 {
			events += behind
		}
	}
	return events
}

func (f *fleet) changeKeys() {
	var written sync.Map
	f.writer.retry(func(ctx context.Context) (failure error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		results := make(chan error)
		for key := range f.versions {
			go func(key string) { results <- f.putOnce(ctx, key, &written) }(key)
		}
		for range f.versions {
			if err := <-results; err != nil {
				failure = err
			}
		}
		return failure
	})
}

func (f *fleet) putOnce(ctx context.Context, key string, written *sync.Map) error {
	if _, isDone := written.Load(key); isDone {
		return nil
	}
	request := &pb.PutRequest{Key: []byte(key), Value: make([]byte, *valueSize), PrevKv: true}
	response, err := pb.NewKVClient(f.writer.connection).Put(ctx, request)
	if err != nil {
		return err
	}
	version := int64(1)
	if response.PrevKv != nil {
		version += response.PrevKv.Version
	}
	f.versions[key].Store(version)
	written.Store(key, true)
	return nil
}

// report asks the cluster which leases still have their key. No agent replaces a lost lease.
func (f *fleet) report() {
	var lostLeases, lostEvents, repeatedEvents, dials int64
	f.writer.retry(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		request := &pb.RangeRequest{Key: []byte(*prefix + "agents/"), RangeEnd: []byte(*prefix + "agents0"), CountOnly: true}
		response, err := pb.NewKVClient(f.writer.connection).Range(ctx, request)
		lostLeases = int64(len(f.agents)) - response.GetCount()
		return err
	})
	for _, a := range f.agents {
		lostEvents += a.skipped.Load() + f.outstanding(a)
		repeatedEvents += a.repeated.Load()
		dials += a.dials.Load()
	}
	fmt.Println(lostLeases, lostEvents, repeatedEvents, dials)
}
