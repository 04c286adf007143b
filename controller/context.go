package controller

import (
	"slices"
	"time"

	"barnabas/controller/internal/logcheck"
	"barnabas/controller/internal/undeletion"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/removal"
	"barnabas/zkstate"
	"barnabas/zkstate/liveness"
)

// broker is one registration under /brokers/ids.
type broker struct {
	id    int32
	epoch int64 // the broker epoch: the czxid of the registration znode
	info  zkstate.Broker
	// reportedDamage is set once the broker has responded to LeaderAndIsr. The first request names
	// all its replicas, so partition.damaged is complete for it from then on.
	reportedDamage bool
	holds          holdSupport
	// pendingResponses counts the controller requests without a response. The next batch of
	// reassignments waits for the first awaitedResponses of them.
	pendingResponses, awaitedResponses int
	// removedTopics has, by name, the topics in the broker's metadata whose znodes were removed by hand.
	removedTopics map[string]removal.Cached
	// refusal is nil unless the broker has refused UpdateMetadata since it last accepted the whole metadata.
	refusal *MetadataRefusal
	// missedRequests is set from a refused request until the whole state is sent again. justResent
	// limits that to once for each timerRefusals, since the broker may refuse only the large requests.
	missedRequests, justResent bool
}

// partition is everything the controller knows of one partition.
type partition struct {
	assignment assignment
	// leadership is nil until the partition's first leader is elected.
	leadership *leadership
	state      partitionState
	replicas   map[int32]replicaState
	// reassigning is true from the start of a reassignment until it is complete.
	reassigning bool
	damaged     []int32 // the replicas that wait for a repair; see damaged_replicas.go
	resigned    []int32 // the whole replicas that gave up the leadership while those wait
	check       logcheck.Check
}

// isAddingAndNeverInISR tells whether a replica is being added and has not been in the ISR yet.
func (p *partition) isAddingAndNeverInISR(id int32) bool {
	s := p.replicas[id]
	return slices.Contains(p.assignment.adding, id) && (s == nonExistentReplica || s == newReplica)
}

type topic struct {
	name       string
	id         topicref.TopicID
	partitions map[int32]*partition
	// sorted caches partitionsInOrder's result; nil after a partition was added.
	sorted []numberedPartition
	// zxidsAtLastRead holds the zxids of the topic's znode when it was last read with a watch.
	zxidsAtLastRead struct{ czxid, mzxid int64 }
	// version is the latest version of the topic's znode from which the controller has loaded all
	// partitions.
	version int32
	// writtenAt is the mzxid of the controller's last write of the znode that had no unknown partitions.
	writtenAt int64
	// minISR caches the topic's min.insync.replicas until minISRCachedUntil; see readMinISRs.
	minISR            int
	minISRCachedUntil time.Time
	unmarked          bool // the topic is known to have no mark; see short_topics.go

	queuedForDeletion bool
	// beingDeleted is set once the topic's deletion is requested and no running reassignment delays
	// it.
	beingDeleted bool
	// deletionStarted is set once UpdateMetadata has announced the deletion. unacknowledged holds
	// the brokers that have not responded to that request.
	deletionStarted     bool
	pendingDeletionAcks map[int32]bool
	// deletionIneligible pauses the deletion: a replica is offline, a reassignment is running, or a
	// broker failed to delete a replica.
	deletionIneligible bool
	doubted            []int32 // see noteRoleOfKept
}

// cluster is the controller's state: what it last read from or wrote to ZooKeeper, which is
// authoritative. Only the core's procedures access it, one at a time. It exists only while this
// broker is the controller.
type cluster struct {
	// droppedTopics has, by name, the topics without znodes that were deleted in this term. A broker
	// that had no session then may still run their replicas.
	droppedTopics map[string][]removal.Topic

	epoch int32

	brokers      map[int32]*broker
	shuttingDown map[int32]bool
	// offlineDirs holds, per broker, the replicas whose log directory failed.
	offlineDirs map[int32]map[topicref.TopicPartition]bool
	// fences says which registered brokers cannot do their work, and which links are broken.
	// fenceRecords has the history of each broker that was fenced. See fencing.go.
	fences       liveness.Fencing
	fenceRecords map[int32]*fenceRecord
	// notAwaited has the cut-off replicas for which a leader's request to add them is void.
	notAwaited map[topicref.TopicPartition][]int32

	topics     map[string]*topic
	topicNames map[topicref.TopicID]string
	// sorted caches partitionsInOrder's result; nil after a topic was added or removed.
	sorted []*topic
	// unreadableTopics holds the topics with an invalid znode. They are ignored until the znode
	// changes.
	unreadableTopics map[string]bool
	// recentlyDeletedTopics are the names of the last maxDeletedNames topics that this controller
	// has deleted.
	recentlyDeletedTopics []string
	deleted               *undeletion.Machine

	// withDamage has the partitions whose list of damaged replicas is not empty.
	withDamage map[topicref.TopicPartition]bool

	handovers []*handover // the planned elections that wait, oldest first

	backlog      reassignmentBacklog
	reassignNode reassignNode

	topicsWithLosses []string // sorted; see losses.go

	reviewTimerRunning bool // see scheduleShortTopicReview

	mirrored         map[string]*mirroredTopic
	mirroredDue      map[string]bool // the mirrored topics that may need a new leader epoch
	waitTimerRunning bool            // see setWaitTimer
}

const maxDeletedNames = 1000

func newCluster(epoch int32) *cluster {
	return &cluster{
		epoch:   epoch,
		brokers: map[int32]*broker{}, shuttingDown: map[int32]bool{}, offlineDirs: map[int32]map[topicref.TopicPartition]bool{},
		topics: map[string]*topic{}, topicNames: map[topicref.TopicID]string{}, unreadableTopics: map[string]bool{},
		fenceRecords: map[int32]*fenceRecord{}, withDamage: map[topicref.TopicPartition]bool{},
		mirrored: map[string]*mirroredTopic{}, mirroredDue: map[string]bool{},
		backlog: reassignmentBacklog{due: map[topicref.TopicPartition]dueStep{}},
	}
}

func (c *cluster) partition(tp topicref.TopicPartition) *partition {
	if t := c.topics[tp.Topic]; t != nil {
		return t.partition(tp.Partition)
	}
	return nil
}

func (c *cluster) addTopic(name string, id topicref.TopicID) *topic {
	t := &topic{name: name, id: id, partitions: map[int32]*partition{}}
	c.topics[name], c.sorted = t, nil
	if id != (topicref.TopicID{}) {
		c.topicNames[id] = name
	}
	return t
}

func (c *cluster) removeTopic(name string) {
	t := c.topics[name]
	if t == nil {
		return
	}
	delete(c.topics, name)
	c.sorted = nil
	if c.topicNames[t.id] == name {
		delete(c.topicNames, t.id)
	}
	for _, p := range t.partitionsInOrder() {
		delete(c.withDamage, topicref.TopicPartition{Topic: name, Partition: p.id})
	}
	for _, id := range lists.SortedKeys(c.offlineDirs) {
		for _, p := range t.partitionsInOrder() {
			delete(c.offlineDirs[id], topicref.TopicPartition{Topic: name, Partition: p.id})
		}
	}
}

func (t *topic) addPartition(id int32, a assignment) {
	t.partitions[id] = &partition{assignment: a, state: nonExistentPartition, replicas: map[int32]replicaState{}}
	t.sorted = nil
}

type numberedPartition struct {
	id int32
	*partition
}

// partition returns t.partitions[id]. It uses the sorted slice where it can, which causes fewer CPU
// cache misses than the map.
func (t *topic) partition(id int32) *partition {
	if id >= 0 && int(id) < len(t.sorted) && t.sorted[id].id == id {
		return t.sorted[id].partition
	}
	return t.partitions[id]
}

// partitionsInOrder lists the partitions by number. The caller must not change the list.
func (t *topic) partitionsInOrder() []numberedPartition {
	if t.sorted == nil {
		t.sorted = make([]numberedPartition, 0, len(t.partitions))
		for _, id := range lists.SortedKeys(t.partitions) {
			t.sorted = append(t.sorted, numberedPartition{id, t.partitions[id]})
		}
	}
	return t.sorted
}

// sortedTopics lists the topics by name. The caller must not change the list.
func (c *cluster) sortedTopics() []*topic {
	if c.sorted == nil {
		c.sorted = make([]*topic, 0, len(c.topics))
		for _, name := range lists.SortedKeys(c.topics) {
			c.sorted = append(c.sorted, c.topics[name])
		}
	}
	return c.sorted
}

// beingDeleted reports whether a topic is being deleted; its partitions then get no leaders. While
// a deletion only waits for a reassignment, they keep their leaders, or the reassignment would
// never complete.
func (c *cluster) beingDeleted(name string) bool {
	t := c.topics[name]
	return t != nil && t.beingDeleted
}

// queuedForDeletion reports whether the topic's deletion was requested.
func (c *cluster) queuedForDeletion(name string) bool {
	t := c.topics[name]
	return t != nil && t.queuedForDeletion
}

// alive tells whether a broker is registered and did not ask to be shut down.
func (c *cluster) alive(id int32) bool { return c.brokers[id] != nil && !c.shuttingDown[id] }

// online tells whether a replica can serve: its broker is alive and its log directory works.
func (c *cluster) online(id int32, tp topicref.TopicPartition) bool {
	return c.alive(id) && !c.offlineDirs[id][tp]
}

func (c *cluster) onlineReplicas(tp topicref.TopicPartition, ids []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return !c.online(id, tp) })
}

// offlineReplicas returns the ids whose replica is offline, or nil if all are online.
func (c *cluster) offlineReplicas(tp topicref.TopicPartition, ids []int32) []int32 {
	var offline []int32
	for _, id := range ids {
		if !c.online(id, tp) {
			offline = append(offline, id)
		}
	}
	return offline
}

// registered returns the ids of all registered brokers, including those that are shutting down.
func (c *cluster) registered() []int32 { return lists.SortedKeys(c.brokers) }

// each calls f for every partition, in order.
func (c *cluster) each(f func(topicref.TopicPartition, *topic, *partition)) {
	for _, t := range c.sortedTopics() {
		for _, p := range t.partitionsInOrder() {
			f(topicref.TopicPartition{Topic: t.name, Partition: p.id}, t, p.partition)
		}
	}
}

func (c *cluster) partitionsWhere(ok func(topicref.TopicPartition, *topic, *partition) bool) []topicref.TopicPartition {
	var found []topicref.TopicPartition
	c.each(func(tp topicref.TopicPartition, t *topic, p *partition) {
		if ok(tp, t, p) {
			found = append(found, tp)
		}
	})
	return found
}

func (c *cluster) partitionsOf(names ...string) []topicref.TopicPartition {
	var found []topicref.TopicPartition
	for _, name := range names {
		if t := c.topics[name]; t != nil {
			for _, p := range t.partitionsInOrder() {
				found = append(found, topicref.TopicPartition{Topic: name, Partition: p.id})
			}
		}
	}
	return found
}

// replicasOn gives the replicas assigned to these brokers, grouped by broker.
func (c *cluster) replicasOn(ids []int32) []replica {
	if len(ids) == 0 {
		return nil
	}
	found := make([][]replica, len(ids))
	c.each(func(tp topicref.TopicPartition, _ *topic, p *partition) {
		for _, id := range p.assignment.replicas {
			if i := slices.Index(ids, id); i >= 0 {
				found[i] = append(found[i], replica{tp, id})
			}
		}
	})
	return slices.Concat(found...)
}

func (c *cluster) replicasOf(partitions []topicref.TopicPartition) []replica {
	var found []replica
	for _, tp := range partitions {
		if p := c.partition(tp); p != nil {
			for _, id := range p.assignment.replicas {
				found = append(found, replica{tp, id})
			}
		}
	}
	return found
}

// leaderEpochForStop returns the leader epoch for a StopReplica request. For a topic that is being
// deleted it is a sentinel that overrides every epoch. Otherwise it is the current epoch, so that
// the broker can reject a stale request (KIP-570).
func (c *cluster) leaderEpochForStop(tp topicref.TopicPartition) int32 {
	if c.queuedForDeletion(tp.Topic) {
		return epochInDeletion
	}
	if p := c.partition(tp); p != nil && p.leadership != nil {
		return p.leadership.leaderEpoch
	}
	return noEpoch
}
