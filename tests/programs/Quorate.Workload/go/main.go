// The application for etcd's Go client. See ../README.md.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// The watches share one stream, so a large value fills its flow-control window.
const watches = 16

func main() {
	name, urls := os.Args[1], os.Args[2]
	config := clientv3.Config{Endpoints: strings.Split(urls, ","), Username: "app", Password: "secret"}
	if strings.HasPrefix(urls, "https:") {
		files := transport.TLSInfo{TrustedCAFile: "ca.pem", CertFile: "client.crt", KeyFile: "client.key"}
		config.TLS = must(files.ClientConfig())
	}
	client := must(clientv3.New(config))
	go hold(client, "/locks/"+name)
	for number := 0; number < watches; number++ {
		go watch(client, number)
	}
	for round := 0; round < 100000; round++ {
		put(client, "/keys/"+name)
		// The client takes the members in turn. In a fixed rhythm, a faulty one could get only the reads, which it retries.
		if rand.Intn(2) == 0 {
			get(client, "/keys/"+name)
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

func hold(client *clientv3.Client, lock string) {
	session := must(concurrency.NewSession(client, concurrency.WithTTL(20)))
	if err := concurrency.NewMutex(session, lock).Lock(context.Background()); err != nil {
		log.Fatal(err)
	}
	fmt.Println("locked")
	<-session.Done()
	fmt.Println("lost the session")
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
