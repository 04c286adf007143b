package metadata

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
	"barnabas/internal/protocol/extension/removal"
)

// Cache holds the newest Snapshot. It maintains these invariants:
//
//   - The controller epoch never goes back: an update of an older controller
//     is refused whole.
//   - Within one controller epoch, the leader epoch of a partition of one topic id never goes back:
//     a state older than the one known is skipped, so that clients never see an older leader. A new
//     controller is trusted.
//   - A snapshot that a reader holds never changes; an update copies what it touches: the list of
//     live brokers, and the shards and topics named.
//   - A topic without partitions is removed.
//   - The state is discarded at the first update with partitions for a newer broker epoch
//     (KIP-380): the controller then sends the full state, but does not name topics deleted in
//     between. In a cluster without topics, that is the first update that is marked as whole.
//   - Only partitions marked as deleted are reported as deleted: a new Apache Kafka controller
//     sends partitions without a live replica in a later update. A topic that the controller names
//     as removed is dropped, and is not reported.
type Cache struct {
	current atomic.Pointer[Snapshot]

	updateMu sync.Mutex // serializes updates; readers do not take it
	// brokerEpoch is the broker epoch of the last update that had partitions, or 0 if there was
	// none. It is guarded by apply.
	brokerEpoch int64
	// complete is set if a controller has sent all partitions since the state was last discarded.
	complete bool

	// OnGrowth, if set before the first update, is called with the partitions that an update adds to
	// known topics. No reader has these partitions before it returns. It must not block.
	OnGrowth func(added []topicref.TopicPartition)
}

// NewCache returns a cache that knows of no broker, topic or controller.
func NewCache() *Cache {
	c := &Cache{}
	c.current.Store(emptySnapshot())
	return c
}

// Load returns the newest snapshot.
func (c *Cache) Load() *Snapshot { return c.current.Load() }

// KeepStateAt keeps updates with up to this broker epoch from discarding the state.
func (c *Cache) KeepStateAt(brokerEpoch int64) {
	c.updateMu.Lock()
	defer c.updateMu.Unlock()
	c.brokerEpoch = max(c.brokerEpoch, brokerEpoch)
}

// Apply applies one UpdateMetadata request and returns the partitions that it deleted. As in
// Kafka's ZooKeeper mode the list of live brokers is always whole and replaces the old one, while
// partition states are added to those known; deleted partitions have the leader LeaderDuringDelete.
//
// It fails with STALE_CONTROLLER_EPOCH, and changes nothing, if a controller with a higher epoch
// has sent an update. The request is not kept.
func (c *Cache) Apply(req *kmsg.UpdateMetadataRequest) ([]topicref.TopicPartition, error) {
	c.updateMu.Lock()
	defer c.updateMu.Unlock()
	old := c.Load()
	if req.ControllerEpoch < old.ControllerEpoch {
		return nil, fmt.Errorf("metadata update of controller %d with epoch %d, but epoch %d has been seen: %w",
			req.ControllerID, req.ControllerEpoch, old.ControllerEpoch, kerr.StaleControllerEpoch)
	}
	begin := old
	// A new controller's first update has only brokers, so it is not the full state yet.
	field := removal.InRequest(req)
	hasState := len(req.TopicStates)+len(req.PartitionStates) > 0 || field.Whole
	if hasState && req.BrokerEpoch > c.brokerEpoch {
		if c.brokerEpoch > 0 {
			begin = emptySnapshot()
		}
		c.brokerEpoch = req.BrokerEpoch
	}
	u := newUpdate(begin)
	if req.ControllerEpoch == old.ControllerEpoch {
		u.previous = old
	}
	u.next.ControllerEpoch = req.ControllerEpoch
	u.next.ControllerID = max(req.ControllerID, NoController)
	u.next.Brokers = liveBrokers(req)
	u.next.brokerIDs = slices.Sorted(maps.Keys(u.next.Brokers))
	// before version 5, partitions are not grouped by topic and have no topic ids
	for i := range req.PartitionStates {
		p := &req.PartitionStates[i]
		u.set(p.Topic, topicref.TopicID{}, p)
	}
	for i := range req.TopicStates {
		t := &req.TopicStates[i]
		if len(t.PartitionStates) == 0 {
			continue
		}
		u.setTopicID(t.Topic, t.TopicID)
		for j := range t.PartitionStates {
			u.set(t.Topic, t.TopicID, &t.PartitionStates[j])
		}
	}
	for _, removed := range field.Removed {
		if t := u.next.Topic(removed.Name); t != nil && removed.Matches(t.ID) {
			u.dropTopic(t)
		}
	}
	next, deleted := u.finish()
	next.removals = old.removals
	if u.removed || begin != old {
		next.removals++
	}
	if added := u.addedPartitions(old, c.complete); len(added) > 0 && c.OnGrowth != nil {
		c.OnGrowth(added)
	}
	c.complete = field.Whole || c.complete && begin == old
	c.current.Store(next)
	return deleted, nil
}

// update builds the next snapshot. It copies each shard and topic the first time that it changes
// one.
type update struct {
	next             *Snapshot
	previous         *Snapshot // the previous snapshot of the same controller; nil for a new controller
	copiedNameShards [shardCount]bool
	copiedIDShards   [shardCount]bool
	ownedTopics      map[string]*Topic
	deleted          []topicref.TopicPartition
	deletedIndex     map[topicref.TopicPartition]int
	// removing holds the partitions to delete. The finish method removes them in one pass per
	// topic.
	removing map[*Topic]map[int32]bool
	removed  bool // whether this update removed a partition that the cache had
}

func newUpdate(old *Snapshot) *update {
	return &update{
		next: &Snapshot{
			byName: old.byName,
			byID:   old.byID,
			topics: old.topics,
		},
		ownedTopics:  make(map[string]*Topic),
		deletedIndex: make(map[topicref.TopicPartition]int),
		removing:     make(map[*Topic]map[int32]bool),
	}
}

func (u *update) writableNameShard(name string) map[string]*Topic {
	i := nameShard(name)
	if !u.copiedNameShards[i] {
		u.copiedNameShards[i] = true
		u.next.byName[i] = cloneOrMake(u.next.byName[i])
	}
	return u.next.byName[i]
}

func (u *update) writableIDShard(id topicref.TopicID) map[topicref.TopicID]*Topic {
	i := idShard(id)
	if !u.copiedIDShards[i] {
		u.copiedIDShards[i] = true
		u.next.byID[i] = cloneOrMake(u.next.byID[i])
	}
	return u.next.byID[i]
}

func cloneOrMake[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return make(map[K]V)
	}
	return maps.Clone(m)
}

// writableTopic returns this update's own copy of a topic, or nil if there is none.
func (u *update) writableTopic(name string) *Topic {
	if t := u.ownedTopics[name]; t != nil {
		return t
	}
	old := u.next.Topic(name)
	if old == nil {
		return nil
	}
	return u.putOwnedTopic(&Topic{Name: name, ID: old.ID, Partitions: slices.Clone(old.Partitions)})
}

func (u *update) putOwnedTopic(t *Topic) *Topic {
	u.ownedTopics[t.Name] = t
	u.writableNameShard(t.Name)[t.Name] = t
	if t.ID != (topicref.TopicID{}) {
		u.writableIDShard(t.ID)[t.ID] = t
	}
	return t
}

// setTopicID sets a known topic's id to the one in the request, even to zero: a controller without
// topic ids clears them. A change from one id to another means a recreated topic, so the old
// partitions are dropped.
func (u *update) setTopicID(name string, id topicref.TopicID) {
	old := u.next.Topic(name)
	if old == nil || old.ID == id {
		return
	}
	t := u.writableTopic(name)
	u.forgetID(t)
	if t.ID != (topicref.TopicID{}) && id != (topicref.TopicID{}) {
		t.Partitions, u.removed = nil, true
		delete(u.removing, t)
	}
	t.ID = id
	if id != (topicref.TopicID{}) {
		u.writableIDShard(id)[id] = t
	}
}

func (u *update) forgetID(t *Topic) {
	if t.ID != (topicref.TopicID{}) && u.next.TopicByID(t.ID) == t {
		delete(u.writableIDShard(t.ID), t.ID)
	}
}

func (u *update) set(name string, id topicref.TopicID, p *kmsg.UpdateMetadataRequestTopicPartition) {
	tp := topicref.TopicPartition{Topic: name, Partition: p.Partition}
	if p.Leader == LeaderDuringDelete {
		u.remove(tp)
		return
	}
	if i, found := u.deletedIndex[tp]; found { // deleted and recreated in one request
		u.deleted[i].Partition = -1
		delete(u.deletedIndex, tp)
	}
	if u.hasOlderLeaderEpoch(name, id, p) {
		return
	}
	t := u.writableTopic(name)
	if t == nil {
		t = u.putOwnedTopic(&Topic{Name: name, ID: id})
		u.next.topics++
	}
	delete(u.removing[t], p.Partition)
	state := &Partition{
		ID:              p.Partition,
		Leader:          p.Leader,
		LeaderEpoch:     p.LeaderEpoch,
		ControllerEpoch: p.ControllerEpoch,
		PartitionEpoch:  p.ZKVersion,
		OfflineReplicas: slices.Clone(p.OfflineReplicas),
		Limit:           elr.InTags(&p.UnknownTags),
	}
	i, found := t.search(p.Partition)
	if found && slices.Equal(t.Partitions[i].Replicas, p.Replicas) {
		state.Replicas = t.Partitions[i].Replicas
	} else {
		state.Replicas = slices.Clip(slices.Clone(p.Replicas))
	}
	state.ISR = state.Replicas
	if !slices.Equal(p.ISR, p.Replicas) {
		state.ISR = slices.Clone(p.ISR)
	}
	if found {
		t.Partitions[i] = state
		return
	}
	t.Partitions = slices.Insert(t.Partitions, i, state)
}

func (u *update) hasOlderLeaderEpoch(name string, id topicref.TopicID, p *kmsg.UpdateMetadataRequestTopicPartition) bool {
	if u.previous == nil || id == (topicref.TopicID{}) {
		return false
	}
	t := u.previous.TopicByID(id)
	if t == nil || t.Name != name {
		return false
	}
	old := t.Partition(p.Partition)
	return old != nil && old.LeaderEpoch > p.LeaderEpoch
}

func (u *update) remove(tp topicref.TopicPartition) {
	if _, found := u.deletedIndex[tp]; !found {
		u.deletedIndex[tp] = len(u.deleted)
		u.deleted = append(u.deleted, tp)
	}
	t := u.writableTopic(tp.Topic)
	if t == nil {
		return
	}
	if t.Partition(tp.Partition) != nil {
		if u.removing[t] == nil {
			u.removing[t] = map[int32]bool{}
		}
		u.removing[t][tp.Partition], u.removed = true, true
	}
	if len(u.removing[t]) == len(t.Partitions) {
		u.dropTopic(t)
	}
}

func (u *update) dropTopic(t *Topic) {
	u.forgetID(t)
	delete(u.writableNameShard(t.Name), t.Name)
	delete(u.ownedTopics, t.Name)
	delete(u.removing, t)
	u.next.topics--
	u.removed = true
}

func (u *update) finish() (*Snapshot, []topicref.TopicPartition) {
	for t, ids := range u.removing {
		t.Partitions = slices.DeleteFunc(t.Partitions, func(p *Partition) bool { return ids[p.ID] })
	}
	deleted := slices.DeleteFunc(u.deleted, func(tp topicref.TopicPartition) bool { return tp.Partition < 0 })
	return u.next, deleted
}

var protocolNames = [...]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// liveBrokers reads the brokers and their endpoints from a request. Version 0 has one plaintext
// address per broker. Versions 1 and 2 have an endpoint per security protocol, and the listener is
// named after the protocol. Later versions have listener names.
func liveBrokers(req *kmsg.UpdateMetadataRequest) map[int32]*Broker {
	brokers := make(map[int32]*Broker, len(req.LiveBrokers))
	for i := range req.LiveBrokers {
		from := &req.LiveBrokers[i]
		b := &Broker{ID: from.ID, Rack: from.Rack}
		if req.Version == 0 {
			b.Endpoints = []Endpoint{{Listener: protocolNames[0], Host: from.Host, Port: from.Port}}
		}
		for _, e := range from.Endpoints {
			listener := e.ListenerName
			if req.Version < 3 && e.SecurityProtocol >= 0 && int(e.SecurityProtocol) < len(protocolNames) {
				listener = protocolNames[e.SecurityProtocol]
			}
			b.Endpoints = append(b.Endpoints, Endpoint{Listener: listener, Host: e.Host, Port: e.Port, SecurityProtocol: e.SecurityProtocol})
		}
		brokers[b.ID] = b
	}
	return brokers
}
