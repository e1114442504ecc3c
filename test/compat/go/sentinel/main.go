// Writes numbered keys with go-redis through the sentinels in its arguments, and prints the name of each acknowledged one.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: os.Args[1:]})
	for number := 1; ; number++ {
		key := fmt.Sprintf("written:%d", number)
		if err := client.Set(context.Background(), key, 1, 0).Err(); err != nil {
			fmt.Fprintln(os.Stderr, err)
		} else {
			fmt.Println(key)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
