// Pushes the jobs of the standard input onto a list, and pops them. See test/harness/network/queue-program.ts.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

const workers = 4

func work(client *redis.Client) {
	for {
		popped, err := client.BRPop(context.Background(), time.Second, "jobs:go-redis").Result()
		if err == nil {
			err = client.Incr(context.Background(), "count:go-redis").Err()
			fmt.Println("ran", popped[1])
		}
		if err != nil && err != redis.Nil {
			fmt.Println("error", err)
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func main() {
	options, err := redis.ParseURL(os.Getenv("REDIS_URL"))
	if err != nil {
		panic(err)
	}
	client := redis.NewClient(options)
	for range workers {
		go work(client)
	}
	for jobs := bufio.NewScanner(os.Stdin); jobs.Scan(); {
		if err := client.LPush(context.Background(), "jobs:go-redis", jobs.Text()).Err(); err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println("pushed", jobs.Text())
		}
	}
}
