package cluster

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/plan"
)

// Broker is a registered broker.
type Broker struct {
	ID   int32
	Host string
	Port int32
	Rack string // "" if the broker has no rack
}

// Brokers lists the registered brokers by id, and returns the controller's id, or -1.
func (c *Cluster) Brokers(ctx context.Context) (list []Broker, controller int32, err error) {
	resp, err := c.metadata(ctx, []kmsg.MetadataRequestTopic{})
	if err != nil {
		return nil, -1, err
	}
	return brokersOf(resp), resp.ControllerID, nil
}

func brokersOf(resp *kmsg.MetadataResponse) []Broker {
	var list []Broker
	for _, b := range resp.Brokers {
		alive := Broker{ID: b.NodeID, Host: b.Host, Port: b.Port}
		if b.Rack != nil {
			alive.Rack = *b.Rack
		}
		list = append(list, alive)
	}
	slices.SortFunc(list, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Replicas returns the replica assignment of topics, and the errors of those it cannot describe.
func (c *Cluster) Replicas(ctx context.Context, topics []string) (found plan.Assignment, failed map[string]error, err error) {
	checked := func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		return c.metadata(ctx, req.(*kmsg.MetadataRequest).Topics)
	}
	return replicasVia(ctx, extension.RequestorFunc(checked), topics)
}

// replicasVia is like Cluster.Replicas, but sends the Metadata request through via.
func replicasVia(ctx context.Context, via kmsg.Requestor, topics []string) (found plan.Assignment, failed map[string]error, err error) {
	found, failed = plan.Assignment{}, map[string]error{}
	if len(topics) == 0 {
		return found, failed, nil
	}
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = new(name)
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, via)
	if err != nil {
		return nil, nil, err
	}
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		if err := ErrorOf(t.ErrorCode, nil); err != nil {
			failed[*t.Topic] = err
			continue
		}
		for _, p := range t.Partitions {
			found[plan.Partition{Topic: *t.Topic, ID: p.Partition}] = p.Replicas
		}
	}
	return found, failed, nil
}

// brokerAddressCache remembers brokers' addresses: Metadata has none for a broker that is down.
type brokerAddressCache struct {
	mu   sync.Mutex
	byID map[int32]Broker
}

// update records the addresses of the registered brokers, and returns every broker recorded so far.
func (a *brokerAddressCache) update(registered []Broker) map[int32]Broker {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byID == nil {
		a.byID = map[int32]Broker{}
	}
	for _, b := range registered {
		a.byID[b.ID] = b
	}
	return maps.Clone(a.byID)
}

// downBrokers are the ids of the brokers that have replicas and are not registered, in order.
func downBrokers(registered []Broker, topics []Topic) []int32 {
	down := map[int32]bool{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				down[id] = true
			}
		}
	}
	for _, b := range registered {
		delete(down, b.ID)
	}
	return slices.Sorted(maps.Keys(down))
}

// ErrNoMetadata is the error for a Metadata response without brokers, which says nothing about the
// cluster.
var ErrNoMetadata = errors.New("the bootstrap broker has received no metadata from a controller")

// clusterMetadata fetches the metadata of all topics, and fails rather than report an empty
// cluster.
func (c *Cluster) clusterMetadata(ctx context.Context) (*kmsg.MetadataResponse, error) {
	resp, err := c.metadata(ctx, nil)
	if err == nil && len(resp.Brokers) == 0 {
		return nil, ErrNoMetadata
	}
	return resp, err
}

// DownBrokers lists the brokers that have replicas and are not registered, by id.
func (c *Cluster) DownBrokers(ctx context.Context) ([]int32, error) {
	resp, err := c.clusterMetadata(ctx)
	if err != nil {
		return nil, err
	}
	return downBrokers(brokersOf(resp), topicsOf(resp)), nil
}

// BrokerState is up, unresponsive or down.
type BrokerState string

// The states of a broker.
const (
	BrokerUp           BrokerState = "up"
	BrokerUnresponsive BrokerState = "unresponsive" // registered, and does not respond
	BrokerDown         BrokerState = "down"         // has replicas, and is not registered
)

// BrokerStatus is a broker with its state and its partition counts. Leaders counts the online
// partitions that it leads, and Preferred those of which it is the preferred leader. Summed over
// all brokers, Preferred is the number of partitions.
type BrokerStatus struct {
	// Broker.Host is empty if the broker is down and this client has never seen its address.
	Broker
	State                                   BrokerState
	Leaders, Preferred, Replicas, OutOfSync int
	Drained                                 bool // also false if Snapshot.Records is nil
}

// readBrokerRecords asks a Barnabas broker that has responded, so that it waits for none that hangs.
// A failure leaves the records unknown, and is no finding: no health check depends on them.
func (c *Cluster) readBrokerRecords(ctx context.Context, s *Snapshot) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	for _, id := range s.Answering() {
		if s.Liveness[id] == nil || s.ZooKeeper.Failed[id] != nil || s.ZooKeeper.State == ZooKeeperUnavailable {
			continue
		}
		known, err := c.knownBrokersOf(ctx, id)
		if errors.Is(err, ErrNoBrokerStates) {
			continue
		}
		if err == nil {
			s.Records = recordsOf(known)
			s.ShortTopics = known.ShortTopics
		}
		return
	}
}

// BrokerStatuses lists the registered brokers and those that are down, by id.
func (s *Snapshot) BrokerStatuses() []BrokerStatus {
	byID := map[int32]*BrokerStatus{}
	for _, b := range s.Brokers {
		byID[b.ID] = &BrokerStatus{Broker: b, State: BrokerUp}
		if s.Silent[b.ID] != nil {
			byID[b.ID].State = BrokerUnresponsive
		}
	}
	for _, id := range downBrokers(s.Brokers, s.Topics) {
		byID[id] = &BrokerStatus{Broker: s.Addresses[id], State: BrokerDown}
		byID[id].ID = id
		if record := s.Records[id]; record.RackKnown {
			byID[id].Rack = record.Rack
		}
	}
	for id, b := range byID {
		b.Drained = s.Records[id].Drained
	}
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if leader := byID[p.Leader]; leader != nil && !p.Unavailable() {
				leader.Leaders++
			}
			for i, id := range p.Replicas {
				b := byID[id]
				b.Replicas++
				if i == 0 {
					b.Preferred++
				}
				// A replica on a broker that is down counts as out of sync even if it is in the
				// ISR, since the controller never removes the last ISR member.
				if b.State == BrokerDown || !slices.Contains(p.ISR, id) {
					b.OutOfSync++
				}
			}
		}
	}
	var list []BrokerStatus
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		list = append(list, *byID[id])
	}
	return list
}
