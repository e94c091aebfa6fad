// The application for etcd's Go client. See ../README.md.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"math/rand"
	"os"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The watches share one stream, so a large value fills its flow-control window.
const watches = 16

// The number of keys below /list/, which a streamed list delivers in several messages.
const listed = 40

func main() {
	name, urls := os.Args[1], os.Args[2]
	config := clientv3.Config{Endpoints: strings.Split(urls, ","), Username: "app", Password: "secret"}
	if len(os.Args) > 3 {
		config.Username, config.Password = "", ""
	}
	if strings.HasPrefix(urls, "https:") {
		files := transport.TLSInfo{TrustedCAFile: "ca.pem", CertFile: "client.crt", KeyFile: "client.key"}
		config.TLS = must(files.ClientConfig())
	}
	client := must(clientv3.New(config))
	go hold(client, name)
	go watchIdle(client)
	for number := 0; number < watches; number++ {
		go watch(client, number)
	}
	for round := 0; round < 100000; round++ {
		put(client, "/keys/"+name)
		// The client takes the members in turn. In a fixed rhythm, a faulty one could get only the reads, which it retries.
		if rand.Intn(2) == 0 {
			get(client, "/keys/"+name)
		}
		if rand.Intn(10) == 0 {
			list(client)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func put(client *clientv3.Client, key string) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if response, err := client.Put(ctx, key, "value"); err != nil {
		fmt.Println("failed put:", err)
	} else {
		fmt.Println("put", response.Header.Revision)
	}
}

func get(client *clientv3.Client, key string) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if response, err := client.Get(ctx, key); err != nil {
		fmt.Println("failed get:", err)
	} else {
		fmt.Println("get", response.Kvs[0].ModRevision)
	}
}

// Lists as Kubernetes does: by RangeStream, which the client never retries, or else by Range.
func list(client *clientv3.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	count, err := streamList(ctx, client)
	if status.Code(err) == codes.Unimplemented {
		var response *clientv3.GetResponse
		if response, err = client.Get(ctx, "/list/", clientv3.WithPrefix()); err == nil {
			count = len(response.Kvs)
		}
	}
	if err != nil || count != listed {
		fmt.Println("failed list after", count, "keys:", err)
	}
}

// This release of the library lacks the method. Its response has the same encoding as the result of a range in a transaction.
func streamList(ctx context.Context, client *clientv3.Client) (count int, err error) {
	stream, err := client.ActiveConnection().NewStream(ctx, &grpc.StreamDesc{ServerStreams: true},
		"/etcdserverpb.KV/RangeStream", grpc.WaitForReady(true))
	if err != nil {
		return 0, err
	}
	// If the call has ended already, the next read returns its status.
	_ = stream.SendMsg(&pb.RangeRequest{Key: []byte("/list/"), RangeEnd: []byte("/list0")})
	for {
		var part pb.ResponseOp
		if err = stream.RecvMsg(&part); err == io.EOF {
			return count, nil
		} else if err != nil {
			return count, err
		}
		count += len(part.GetResponseRange().GetKvs())
	}
}

func watch(client *clientv3.Client, number int) {
	var err error
	for response := range client.Watch(context.Background(), "/busy") {
		err = response.Err()
		for _, event := range response.Events {
			fmt.Println("event", number, event.Kv.Version)
		}
	}
	fmt.Println("ended", err)
}

func watchIdle(client *clientv3.Client) {
	for round := 0; round < 100000; round++ {
		var err error
		for response := range client.Watch(context.Background(), "/idle") {
			err = response.Err()
			for _, event := range response.Events {
				fmt.Println("idle", event.Kv.Version)
			}
		}
		fmt.Println("idle stopped", err)
		time.Sleep(200 * time.Millisecond)
	}
}

func wait(mutex *concurrency.Mutex) {
	for round := 0; round < 100000; round++ {
		err := mutex.Lock(context.Background())
		if err == nil {
			fmt.Println("acquired")
			err = mutex.Unlock(context.Background())
		}
		if err != nil {
			fmt.Println("wait stopped", err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func hold(client *clientv3.Client, name string) {
	session := must(concurrency.NewSession(client, concurrency.WithTTL(20)))
	if err := concurrency.NewMutex(session, "/locks/"+name).Lock(context.Background()); err != nil {
		log.Fatal(err)
	}
	fmt.Println("locked")
	go wait(concurrency.NewMutex(session, "/election/"+name))
	<-session.Done()
	fmt.Println("lost the session")
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
