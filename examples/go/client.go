package main

import (
	"context"
	"sync"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	pb "sherd/examples/sherdpb"
)

// Calls are balanced round-robin. The library retries Get on UNAVAILABLE, and Retry repeats other calls.
const serviceConfig = `{
	"loadBalancingConfig": [{"round_robin": {}}],
	"methodConfig": [{
		"name": [{"service": "sherd.v1.Store", "method": "Get"}],
		"retryPolicy": {
			"maxAttempts": 5, "initialBackoff": "0.2s", "maxBackoff": "2s", "backoffMultiplier": 2,
			"retryableStatusCodes": ["UNAVAILABLE"]
		}
	}]
}`

// Connect balances calls over the nodes at these addresses. Any subset of the cluster's nodes is enough.
func Connect(addresses []string) (*grpc.ClientConn, error) {
	nodes := manual.NewBuilderWithScheme("sherd")
	var state resolver.State
	for _, address := range addresses {
		state.Endpoints = append(state.Endpoints, resolver.Endpoint{Addresses: []resolver.Address{{Addr: address}}})
	}
	nodes.InitialState(state)
	return grpc.NewClient("sherd:///nodes",
		grpc.WithResolvers(nodes),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(serviceConfig),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(9<<20)))
}

// Reason returns the Redis error prefix of a failed call, such as WRONGTYPE, or "" if there is none.
func Reason(err error) string {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok {
			return info.Reason
		}
	}
	return ""
}

// Session gives each write a sequence number, so that it takes effect once however often it is retried. It is safe for
// concurrent use.
type Session struct {
	token    []byte
	mutex    sync.Mutex
	answered *sync.Cond
	last     uint64
	open     map[uint64]bool
}

const (
	// The maximum span of sequence numbers in use.
	window = 1024
	// The delay before a retry.
	pause = 100 * time.Millisecond
)

func OpenSession(ctx context.Context, store pb.StoreClient) (*Session, error) {
	var reply *pb.OpenSessionReply
	err := Retry(ctx, func() (err error) {
		reply, err = store.OpenSession(ctx, &pb.OpenSessionRequest{})
		return err
	})
	if err != nil {
		return nil, err
	}
	session := &Session{token: reply.Session, open: map[uint64]bool{}}
	session.answered = sync.NewCond(&session.mutex)
	return session, nil
}

// Once calls write with a new sequence number, and retries with that number until the outcome is known or ctx is done.
func (s *Session) Once(ctx context.Context, write func(*pb.Once) error) error {
	once := s.begin()
	defer s.end(once.Number)
	return Retry(ctx, func() error { return write(once) })
}

// Retry repeats a call until its outcome is known or ctx is done. The call must be safe to repeat.
func Retry(ctx context.Context, call func() error) error {
	for {
		err := call()
		switch status.Code(err) {
		case codes.Unavailable, codes.Unknown, codes.DeadlineExceeded:
			select {
			case <-ctx.Done():
				return err
			case <-time.After(pause):
			}
		default:
			return err
		}
	}
}

func (s *Session) begin() *pb.Once {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for s.last+1-s.oldest() >= window {
		s.answered.Wait()
	}
	s.last++
	s.open[s.last] = true
	return &pb.Once{Session: s.token, Number: s.last, DoneBelow: s.oldest()}
}

func (s *Session) end(number uint64) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	delete(s.open, number)
	s.answered.Broadcast()
}

func (s *Session) oldest() uint64 {
	oldest := s.last + 1
	for number := range s.open {
		oldest = min(oldest, number)
	}
	return oldest
}
