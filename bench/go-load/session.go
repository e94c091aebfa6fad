package main

import (
	"context"
	"crypto/tls"
	"log"
	"math"
	"math/rand"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
)

const maxAttempts = 50

var (
	loadTLS   sync.Once
	sharedTLS *tls.Config
)

// A session is a login and a connection to one member at a time. etcd's own client would connect to all members at once.
type session struct {
	urls       []string
	member     int
	random     *rand.Rand
	connection *grpc.ClientConn
	token      string
	failures   int
	dials      atomic.Int64
}

func newSession(urls []string, number int) *session {
	return &session{urls: urls, member: number % len(urls), random: rand.New(rand.NewSource(int64(number)))}
}

// retry repeats the work until it succeeds. It logs in again if the token is invalid, and goes to another member after any other
// error. The pause has jitter, and grows from about 0.1 s to about 5 s.
func (s *session) retry(work func(context.Context) error) {
	for s.failures = 0; ; s.failures++ {
		err := s.attempt(work)
		switch {
		case err == nil:
			return
		case s.failures == maxAttempts:
			log.Fatal(err)
		case strings.Contains(err.Error(), "invalid auth token"):
			s.token = ""
		default:
			s.connection.Close()
			s.connection = nil
			s.member = (s.member + 1 + s.random.Intn(len(s.urls)-1)) % len(s.urls)
		}
		seconds := math.Min(0.1*math.Pow(1.6, float64(s.failures)), 5) * (0.5 + s.random.Float64())
		time.Sleep(time.Duration(seconds * float64(time.Second)))
	}
}

func (s *session) attempt(work func(context.Context) error) error {
	if s.connection == nil {
		s.dial()
	}
	if s.token == "" {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		name, password, _ := strings.Cut(*user, ":")
		response, err := pb.NewAuthClient(s.connection).Authenticate(ctx, &pb.AuthenticateRequest{Name: name, Password: password})
		if err != nil {
			return err
		}
		s.token = response.Token
	}
	return work(metadata.AppendToOutgoingContext(context.Background(), "token", s.token))
}

// dial does not wait, so the first call reports a failure to connect.
func (s *session) dial() {
	const bufferSize = 2048
	loadTLS.Do(func() {
		// etcd's configuration would parse the key anew for each handshake.
		pair, err := tls.LoadX509KeyPair(*certFile, *keyFile)
		if err != nil {
			log.Fatal(err)
		}
		sharedTLS = &tls.Config{RootCAs: configOf("").TLS.RootCAs, Certificates: []tls.Certificate{pair}}
		sharedTLS.CurvePreferences = curves
	})
	var err error
	s.connection, err = grpc.NewClient(strings.TrimPrefix(s.urls[s.member], "https://"), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(credentials.NewTLS(sharedTLS)),
		grpc.WithReadBufferSize(bufferSize), grpc.WithWriteBufferSize(bufferSize))
	if err != nil {
		log.Fatal(err)
	}
	s.dials.Add(1)
}
