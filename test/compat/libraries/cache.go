package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// cache uses rueidis with its defaults, which include client-side caching. Another client changes the keys.
func cache(writer redis.UniversalClient) error {
	client, err := rueidis.NewClient(rueidis.MustParseURL(os.Args[1]))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx := context.Background()
	for at := range 10 {
		key := fmt.Sprintf("cached:%d", at)
		for _, want := range []string{"old", "new"} {
			if err := writer.Set(ctx, key, want, 0).Err(); err != nil {
				return err
			}
			for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(5 * time.Millisecond) {
				result := client.DoCache(ctx, client.B().Get().Key(key).Cache(), time.Hour)
				got, err := result.ToString()
				if got == want && result.IsCacheHit() {
					break
				}
				if time.Now().After(deadline) {
					return fmt.Errorf("%s: the cache does not have %q, but %q: %w", key, want, got, err)
				}
			}
		}
	}
	return nil
}
