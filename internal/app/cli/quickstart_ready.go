package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// clusterWait limits the wait for started brokers to form a cluster: a replica may have much to copy.
const clusterWait = 30 * time.Second

// awaitCluster waits until each broker lists all brokers and has them in the ISRs. Only then does
// replication factor 3 or acks=all work at the first try.
func (q quickstart) awaitCluster(stopped context.Context) error {
	ctx, cancel := context.WithTimeout(stopped, clusterWait)
	defer cancel()
	var seeds []string
	for id := 1; id <= q.brokers; id++ {
		seeds = append(seeds, loopback(q.brokerPort(id)))
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.ClientID("barnabas"))
	if err != nil {
		return err
	}
	defer client.Close()
	for _, broker := range client.SeedBrokers() {
		for {
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
			if err == nil {
				err = q.checkCluster(resp)
			}
			if err == nil {
				break
			}
			select {
			case <-ctx.Done():
				return err
			case <-time.After(10 * time.Millisecond):
			}
		}
	}
	return nil
}

func (q quickstart) checkCluster(resp *kmsg.MetadataResponse) error {
	if len(resp.Brokers) < q.brokers {
		return fmt.Errorf("only %d of %d brokers are known to the controller", len(resp.Brokers), q.brokers)
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if slices.ContainsFunc(p.Replicas, func(id int32) bool { return int(id) > q.brokers }) {
				continue // it may wait for a broker of an earlier run
			}
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("partition %s-%d is offline or under-replicated", *topic.Topic, p.Partition)
			}
		}
	}
	return nil
}
