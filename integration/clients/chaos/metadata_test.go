package chaos

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	pollInterval    = 5 * time.Millisecond
	responseTimeout = 500 * time.Millisecond
)

// watchMetadata polls every broker for the load topic's metadata until stop is called, which
// returns the violations seen. A response that lists only some of the partitions is a violation,
// because clients then fail their records for the missing ones.
func (w *testCluster) watchMetadata(t testing.TB) (stop func() []string) {
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	var mu sync.Mutex
	var faults []string
	for _, b := range w.Brokers {
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
		require.NoError(t, err)
		watching.Go(func() {
			defer client.Close()
			for ctx.Err() == nil {
				if n := partitionCount(ctx, client); n >= 0 && n != w.partitions {
					mu.Lock()
					faults = append(faults, fmt.Sprintf("%s: broker %d tells of %d partitions", time.Now().Format("15:04:05.000"), b.ID, n))
					mu.Unlock()
				}
				select {
				case <-time.After(pollInterval):
				case <-ctx.Done():
				}
			}
		})
	}
	t.Cleanup(cancel)
	return func() []string {
		cancel()
		watching.Wait()
		return faults
	}
}

// partitionCount returns the number of partitions in a broker's metadata, or -1 after any error.
func partitionCount(ctx context.Context, client *kgo.Client) int {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = kmsg.StringPtr(loadTopic)
	req.Topics = append(req.Topics, topic)
	resp, err := client.SeedBrokers()[0].Request(ctx, req)
	if err != nil {
		return -1
	}
	described := resp.(*kmsg.MetadataResponse).Topics[0]
	if described.ErrorCode != 0 {
		return -1
	}
	return len(described.Partitions)
}
