// libraries URL [cluster] runs the main documented use of each library, optionally with a cluster client.
package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

func lock(client redis.UniversalClient) error {
	locks := redsync.New(goredis.NewPool(client))
	count := 0
	var all sync.WaitGroup
	errs := make(chan error, 15)
	for range 5 {
		all.Add(1)
		go func() {
			defer all.Done()
			mutex := locks.NewMutex("resource", redsync.WithTries(500), redsync.WithRetryDelay(5*time.Millisecond))
			if err := mutex.Lock(); err != nil {
				errs <- err
				return
			}
			before := count
			time.Sleep(5 * time.Millisecond)
			count = before + 1
			if _, err := mutex.Extend(); err != nil {
				errs <- err
			}
			if _, err := mutex.Unlock(); err != nil {
				errs <- err
			}
		}()
	}
	all.Wait()
	close(errs)
	for err := range errs {
		return err
	}
	if count != 5 {
		return fmt.Errorf("5 holders counted to %d", count)
	}
	return nil
}

func limit(client redis.UniversalClient) error {
	limiter := redis_rate.NewLimiter(client)
	for at, want := range []int{1, 1, 0} {
		result, err := limiter.Allow(context.Background(), "visitor", redis_rate.PerHour(2))
		if err != nil {
			return err
		}
		if result.Allowed != want {
			return fmt.Errorf("call %d: %d allowed", at, result.Allowed)
		}
	}
	return nil
}

func main() {
	options, err := redis.ParseURL(os.Args[1])
	if err != nil {
		panic(err)
	}
	client := redis.NewUniversalClient(&redis.UniversalOptions{
		Addrs:         []string{options.Addr},
		Username:      options.Username,
		Password:      options.Password,
		DB:            options.DB,
		IsClusterMode: len(os.Args) > 2 && os.Args[2] == "cluster",
	})
	failed := 0
	for _, job := range []struct {
		name string
		run  func(redis.UniversalClient) error
	}{{"redsync", lock}, {"redis_rate", limit}, {"asynq", queue}, {"rueidis", cache}} {
		if err := job.run(client); err != nil {
			failed++
			fmt.Printf("FAILED: %s: %v\n", job.name, err)
		} else {
			fmt.Printf("ok: %s\n", job.name)
		}
	}
	os.Exit(failed)
}
