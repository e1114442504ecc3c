package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

// Runs tasks, including a delayed one and one that needs a retry, and checks their stored results.
func queue(client redis.UniversalClient) error {
	var place asynq.RedisConnOpt
	switch known := client.(type) {
	case *redis.ClusterClient:
		place = asynq.RedisClusterClientOpt{Addrs: known.Options().Addrs}
	case *redis.Client:
		// asynq drops the user name of the URL.
		var err error
		if place, err = asynq.ParseRedisURI(os.Args[1]); err != nil {
			return err
		}
	}
	tasks := asynq.NewClient(place)
	defer tasks.Close()
	options := [][]asynq.Option{{}, {asynq.ProcessIn(time.Second)}, {asynq.MaxRetry(1)}}
	ids := make([]string, 0, len(options))
	for number, more := range options {
		more = append(more, asynq.Retention(time.Hour))
		task, err := tasks.Enqueue(asynq.NewTask("add", []byte(strconv.Itoa(number))), more...)
		if err != nil {
			return err
		}
		ids = append(ids, task.ID)
	}
	server := asynq.NewServer(place, asynq.Config{
		Concurrency:              2,
		DelayedTaskCheckInterval: 100 * time.Millisecond,
		LogLevel:                 asynq.ErrorLevel,
		RetryDelayFunc:           func(int, error, *asynq.Task) time.Duration { return 100 * time.Millisecond },
	})
	add := func(ctx context.Context, task *asynq.Task) error {
		number, err := strconv.Atoi(string(task.Payload()))
		if err != nil {
			return err
		}
		if tries, _ := asynq.GetRetryCount(ctx); number == 2 && tries == 0 {
			return fmt.Errorf("the first try")
		}
		_, err = task.ResultWriter().Write([]byte(strconv.Itoa(number + 1)))
		return err
	}
	if err := server.Start(asynq.HandlerFunc(add)); err != nil {
		return err
	}
	defer server.Shutdown()
	inspector := asynq.NewInspector(place)
	defer inspector.Close()
	for number, id := range ids {
		deadline := time.Now().Add(time.Minute)
		for {
			task, err := inspector.GetTaskInfo("default", id)
			if err != nil {
				return err
			}
			if task.State == asynq.TaskStateCompleted {
				if got := string(task.Result); got != strconv.Itoa(number+1) {
					return fmt.Errorf("task %d: %q", number, got)
				}
				break
			}
			if time.Now().After(deadline) {
				return fmt.Errorf("task %d is %v after a minute: %s", number, task.State, task.LastErr)
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
	return nil
}
