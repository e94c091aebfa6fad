package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// An agent is one client of a fleet. It registers a key under a lease, renews the lease, and watches some keys.
type agent struct {
	*session
	key     string
	lease   int64
	ttl     time.Duration
	watches []*watch

	// Whether the current streams have confirmed a renewal and all watches.
	isRenewing, isWatching atomic.Bool

	// Events that never came, and those that came again or out of order.
	skipped, repeated atomic.Int64
}

// A watch knows the last event of its key. Versions count the puts of a key, so they show every gap.
type watch struct {
	key      string
	revision int64
	version  atomic.Int64
}

func newAgent(s *session, number int, keys []string) *agent {
	a := &agent{session: s, key: fmt.Sprintf("%sagents/%d", *prefix, number), ttl: time.Minute}
	if *careless {
		a.ttl = 2 * time.Second
	}
	for _, key := range keys {
		a.watches = append(a.watches, &watch{key: key})
	}
	return a
}

func (a *agent) isServed() bool { return a.isRenewing.Load() && a.isWatching.Load() }

func (a *agent) run(registered func()) {
	a.retry(a.register)
	registered()
	a.retry(a.serve)
}

func (a *agent) register(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	lease, err := pb.NewLeaseClient(a.connection).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(a.ttl.Seconds())})
	if err != nil {
		return err
	}
	a.lease = lease.ID
	put, err := pb.NewKVClient(a.connection).Put(ctx, &pb.PutRequest{Key: []byte(a.key), Lease: a.lease})
	for _, w := range a.watches {
		w.revision = put.GetHeader().GetRevision()
	}
	return err
}

// serve runs both streams until one of them fails.
func (a *agent) serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- a.renew(ctx) }()
	go func() { ended <- a.watch(ctx) }()
	err := <-ended
	cancel()
	<-ended

	wasServed := a.isServed()
	a.isRenewing.Store(false)
	a.isWatching.Store(false)
	if wasServed {
		a.failures = 0
		if *careless {
			time.Sleep(3 * a.ttl)
		}
	}
	return err
}

func (a *agent) renew(ctx context.Context) error {
	stream, err := pb.NewLeaseClient(a.connection).LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	for {
		// After io.EOF, Recv has the reason.
		if err = stream.Send(&pb.LeaseKeepAliveRequest{ID: a.lease}); err != nil && err != io.EOF {
			return err
		}
		if _, err = stream.Recv(); err != nil {
			return err
		}
		a.isRenewing.Store(true)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(a.ttl / 3):
		}
	}
}

func (a *agent) watch(ctx context.Context) error {
	stream, err := pb.NewWatchClient(a.connection).Watch(ctx)
	if err != nil {
		return err
	}
	for index, w := range a.watches {
		create := &pb.WatchCreateRequest{Key: []byte(w.key), StartRevision: w.revision + 1, WatchId: int64(index + 1)}
		if *careless {
			create.StartRevision = 0
		}
		request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
		if err = stream.Send(request); err != nil && err != io.EOF {
			return err
		}
	}
	for created := 0; ; {
		response, err := stream.Recv()
		switch {
		case err != nil:
			return err
		case response.Canceled:
			return errors.New("the watch was cancelled: " + response.CancelReason)
		case response.Created:
			created++
			a.isWatching.Store(created == len(a.watches))
		}
		for _, event := range response.Events {
			a.record(a.watches[response.WatchId-1], event.Kv.Version, event.Kv.ModRevision)
		}
	}
}

func (a *agent) record(w *watch, version, revision int64) {
	gap := version - w.version.Load() - 1
	if gap < 0 {
		a.repeated.Add(1)
		return
	}
	a.skipped.Add(gap)
	w.revision = revision
	w.version.Store(version)
}
