// This program demonstrates the sherd.v1 API, including a counter that stays exact while nodes fail.
//
//	./generate.sh && go run . 127.0.0.1:7000 127.0.0.1:7001 127.0.0.1:7002
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "sherd/examples/sherdpb"
)

const (
	workers    = 10
	increments = 100
)

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: go run . HOST:PORT ...")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if err := tour(ctx, os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func tour(ctx context.Context, addresses []string) error {
	connection, err := Connect(addresses)
	if err != nil {
		return err
	}
	defer connection.Close()
	store := pb.NewStoreClient(connection)
	session, err := OpenSession(ctx, store)
	if err != nil {
		return err
	}
	defer store.CloseSession(ctx, &pb.CloseSessionRequest{Session: session.token})

	greeting := []byte("go:greeting")
	err = session.Once(ctx, func(once *pb.Once) error {
		_, err := store.Put(ctx, &pb.PutRequest{Key: greeting, Value: []byte("hello"), TtlMs: 60_000, Once: once})
		return err
	})
	if err != nil {
		return err
	}
	found, err := store.Get(ctx, &pb.GetRequest{Key: greeting})
	if err != nil {
		return err
	}
	fmt.Printf("%s: %s\n", greeting, found.Value)

	err = session.Once(ctx, func(once *pb.Once) error { return increment(ctx, store, greeting, once) })
	fmt.Printf("incrementing text fails: %v %s\n", err, Reason(err))

	if err := count(ctx, store, session); err != nil {
		return err
	}
	// A stream ends with its node, so a retry starts it again, and may print a key twice.
	if err := Retry(ctx, func() error { return list(ctx, store, []byte("go:")) }); err != nil {
		return err
	}
	return Retry(ctx, func() error { return leaders(ctx, pb.NewClusterClient(connection)) })
}

func increment(ctx context.Context, store pb.StoreClient, key []byte, once *pb.Once) error {
	_, err := store.Increment(ctx, &pb.IncrementRequest{Key: key, By: 1, Once: once})
	return err
}

// count runs concurrent increments. Each is applied once, even if nodes fail meanwhile.
func count(ctx context.Context, store pb.StoreClient, session *Session) error {
	key := []byte("go:count")
	failures := make([]error, workers)
	var group sync.WaitGroup
	for worker := range workers {
		group.Go(func() {
			for n := 0; n < increments && failures[worker] == nil; n++ {
				failures[worker] = session.Once(ctx, func(once *pb.Once) error { return increment(ctx, store, key, once) })
			}
		})
	}
	group.Wait()
	return errors.Join(failures...)
}

// list prints the keys with a prefix. It reads the values with one Batch call per page.
func list(ctx context.Context, store pb.StoreClient, prefix []byte) error {
	pages, err := store.Scan(ctx, &pb.ScanRequest{Prefix: prefix})
	if err != nil {
		return err
	}
	for {
		page, err := pages.Recv()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		batch := &pb.BatchRequest{}
		for _, key := range page.Keys {
			get := &pb.Operation_Get{Get: &pb.GetRequest{Key: key}}
			batch.Operations = append(batch.Operations, &pb.Operation{Kind: get})
		}
		reply, err := store.Batch(ctx, batch)
		if err != nil {
			return err
		}
		for at, result := range reply.Results {
			// Each operation can fail by itself.
			if failure := result.GetError(); failure != nil {
				return status.Errorf(codes.Code(failure.Code), "%s: %s", page.Keys[at], failure.Message)
			}
			if read := result.GetGet(); read.GetFound() {
				fmt.Printf("%s = %s\n", page.Keys[at], read.Value)
			}
		}
	}
}

// leaders prints the leaders from the first map that Watch sends. Watch sends another map after each change.
func leaders(ctx context.Context, cluster pb.ClusterClient) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	maps, err := cluster.Watch(ctx, &pb.WatchRequest{})
	if err != nil {
		return err
	}
	now, err := maps.Recv()
	if err != nil {
		return err
	}
	for _, shard := range now.Shards {
		fmt.Printf("shard %d is led by %s\n", shard.Id, shard.Leader)
	}
	return nil
}
