package redis

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// ConnectedClients returns the number of clients connected to Redis. In a cluster it is that of
// the node that responded.
func (l *Log) ConnectedClients(ctx context.Context) (int, error) {
	text, err := l.client.Info(ctx, "clients").Result()
	if err != nil {
		return 0, l.fault("count its clients", err)
	}
	for line := range strings.Lines(text) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "connected_clients:"); ok {
			n, err := strconv.Atoi(value)
			if err != nil {
				return 0, fmt.Errorf("redis: connected_clients is %q: %w", value, err)
			}
			return n, nil
		}
	}
	return 0, fmt.Errorf("redis: INFO clients has no field connected_clients")
}
