// client sentinel|cluster HOST:PORT... writes numbered keys with go-redis, and prints the name of each acknowledged one.
package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func connect(mode string, addresses []string) redis.Cmdable {
	if mode == "cluster" {
		return redis.NewClusterClient(&redis.ClusterOptions{
			Addrs: addresses, ClusterStateReloadInterval: time.Second,
			DialTimeout: time.Second, DialerRetries: 1, ReadTimeout: 2 * time.Second,
		})
	}
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: addresses, Password: os.Getenv("PASSWORD"),
		DialTimeout: time.Second, DialerRetries: 1, ReadTimeout: 2 * time.Second, MaxRetries: -1,
		Dialer: (&net.Dialer{Timeout: time.Second / 2}).DialContext,
	})
}

func main() {
	client := connect(os.Args[1], os.Args[2:])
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
