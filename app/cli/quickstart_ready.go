package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/app/localcluster"
)

// clusterWait limits the wait for started brokers to form a cluster: a replica may have much to copy.
const clusterWait = 30 * time.Second

// electionWait is the time that a replica outside the ISR gets to be elected as an eligible leader.
// Metadata does not show whether it is eligible, and until then the partition would be reported offline.
const electionWait = 2 * time.Second

// expectation is the state of the cluster that the quickstart waits for.
type expectation struct {
	running, stopped []int // its own brokers; the user may run others
	topics           []localcluster.Topic
	// inSync asks for all live replicas in the ISRs. Only then does acks=all work at the first try.
	inSync bool
}

// observation is the result of a wait.
type observation struct {
	view *kmsg.MetadataResponse // the last one that a broker has sent, or nil
	late error                  // what did not come true in time

	minISR    map[string]int // min.insync.replicas of the topics that have a replica on an absent broker
	minISRErr error          // why some of those are missing
}

// connect returns a client of some of the brokers.
func (q quickstart) connect(ids []int) (*kgo.Client, error) {
	var seeds []string
	for _, id := range ids {
		seeds = append(seeds, q.addrs[id])
	}
	return kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.ClientID("barnabas"))
}

func (q quickstart) createTopics(ctx context.Context, running []int) error {
	client, err := q.connect(running)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, t := range q.topics {
		configs := map[string]*string{}
		for key, value := range t.Configs {
			configs[key] = &value
		}
		resp, err := kadm.NewClient(client).CreateTopic(ctx, int32(cmp.Or(t.Partitions, -1)), int16(cmp.Or(t.ReplicationFactor, -1)), configs, t.Name)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return fmt.Errorf("cannot create topic %q: %s", t.Name, cmp.Or(resp.ErrMessage, err.Error()))
		}
	}
	return nil
}

// awaitCluster waits until the metadata of each running broker meets an expectation.
func (q quickstart) awaitCluster(ctx context.Context, want expectation) (seen observation) {
	switch {
	case len(want.running) == 0:
		return observation{late: errors.New("no broker is running")}
	case q.secured:
		return observation{late: errors.New("the quickstart cannot connect to a listener with TLS or SASL")}
	}
	client, err := q.connect(want.running)
	if err != nil {
		return observation{late: err}
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, clusterWait)
	defer cancel()
	began := time.Now()
	for _, broker := range client.SeedBrokers() {
		for {
			view, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
			if err == nil {
				seen.view = view
				err = want.check(view)
			}
			if err == nil && time.Since(began) < electionWait && mayElect(view) {
				err = errors.New("a partition may still get a leader")
			}
			if err == nil {
				break
			}
			if ctx.Err() != nil {
				seen.late = cmp.Or(seen.late, err) // the previous try has the reason, and this one the timeout
				return seen
			}
			seen.late = err
			time.Sleep(10 * time.Millisecond)
		}
		seen.late = nil
	}
	seen.minISR, seen.minISRErr = readMinISR(ctx, client.SeedBrokers()[0], seen.view)
	return seen
}

// check returns the first way in which a broker's metadata differs from the expectation.
func (want expectation) check(view *kmsg.MetadataResponse) error {
	live := liveBrokers(view)
	for _, id := range want.running {
		if !live.has(int32(id)) {
			return fmt.Errorf("broker %d is not known to the controller", id)
		}
	}
	for _, id := range want.stopped {
		if live.has(int32(id)) {
			return fmt.Errorf("broker %d is still registered", id)
		}
	}
	if !live.has(view.ControllerID) {
		return errors.New("there is no controller")
	}
	for _, topic := range want.topics {
		if !slices.ContainsFunc(view.Topics, func(t kmsg.MetadataResponseTopic) bool { return *t.Topic == topic.Name }) {
			return fmt.Errorf("topic %s is not known to all brokers", topic.Name)
		}
	}
	for _, topic := range view.Topics {
		for _, p := range topic.Partitions {
			switch {
			case live.has(p.Leader):
				if want.inSync && slices.ContainsFunc(p.Replicas, func(id int32) bool { return live.has(id) && !slices.Contains(p.ISR, id) }) {
					return fmt.Errorf("partition %s-%d is under-replicated", *topic.Topic, p.Partition)
				}
			case len(live.awaitedBy(p)) == 0:
				return fmt.Errorf("partition %s-%d has no leader", *topic.Topic, p.Partition)
			}
		}
	}
	return nil
}

// mayElect reports whether an offline partition has a replica on a live broker.
func mayElect(view *kmsg.MetadataResponse) bool {
	live := liveBrokers(view)
	for _, topic := range view.Topics {
		for _, p := range topic.Partitions {
			if !live.has(p.Leader) && slices.ContainsFunc(p.Replicas, live.has) {
				return true
			}
		}
	}
	return false
}

type brokerSet []int32

func liveBrokers(view *kmsg.MetadataResponse) (live brokerSet) {
	for _, b := range view.Brokers {
		live = append(live, b.NodeID)
	}
	return live
}

func (s brokerSet) has(id int32) bool { return slices.Contains(s, id) }

// absent returns the replicas of a partition that are not on these brokers.
func (s brokerSet) absent(p kmsg.MetadataResponseTopicPartition) []int32 {
	return slices.DeleteFunc(slices.Clone(p.Replicas), s.has)
}

// awaitedBy returns the absent brokers that keep a partition without a leader offline. There are
// none if a member of its ISR is live: an election is then due.
func (s brokerSet) awaitedBy(p kmsg.MetadataResponseTopicPartition) []int32 {
	switch {
	case slices.ContainsFunc(p.ISR, s.has):
		return nil
	case len(p.ISR) > 0:
		return p.ISR
	}
	return s.absent(p)
}
