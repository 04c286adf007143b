package partition

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition/logends"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/removal"
)

// These tests cover restarts that the controller misses, because the broker's ZooKeeper session
// ended and a new one began during a controller election. The broker must detect them itself.

// crash starts the broker again without a clean shutdown.
func (w *world) crash() {
	w.t.Helper()
	w.close()
	require.NoError(w.t, os.Remove(filepath.Join(w.dir, ".kafka_cleanshutdown")))
	w.open()
}

func TestH20_CrashedLeaderDoesNotResumeWhileOthersAreInSync(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	require.NoError(t, w.produceAndWait(1, batch(5, 10)).Err)
	w.crash()
	returns := 0
	w.m.cfg.OnReturn = func() { returns++ }
	again := w.partitionState(1, []int32{1, 2}, []int32{1, 2})
	again.LeaderEpoch = 1
	require.ErrorIs(t, w.apply(again)[0].Err, kerr.KafkaStorageError)
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.KafkaStorageError)

	// The controller elects another leader and sends StopReplica.
	_, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1, Partitions: []StopReplica{{Topic: "a", LeaderEpoch: 2}}})
	require.ErrorIs(t, each[0].Err, kerr.KafkaStorageError)
	require.Equal(t, 1, returns, "the broker asks for another LeaderAndIsr request")
	require.NoError(t, w.apply(w.partitionState(2, []int32{1, 2}, []int32{2}))[0].Err)
	require.EqualValues(t, 5, w.logs.Get(topicA).EndOffset(), "and follows with what it has")
	w.lead([]int32{1, 2}, []int32{1, 2})
}

// Followers can have records of an epoch of which the leader's disk has no trace.
func TestH20_ALeaderThatLostItsWholeEpochDoesNotResume(t *testing.T) {
	crashed := func(memory *logends.Heap) (*doubtsWorld, LeaderAndISRPartition) {
		w := newDoubtsWorld(t)
		w.flush, w.memory = FlushAlways, memory
		w.restart()
		state := w.partitionState(1, everyReplica, everyReplica)
		w.applyWithLogComparison(state)
		w.restart(cleanMarker)
		latest, _ := w.logs.Get(topicA).LatestEpoch()
		require.Less(t, latest, state.LeaderEpoch)
		return w, state
	}
	fromController := func(w *doubtsWorld, epoch int32, state LeaderAndISRPartition) error {
		all, each := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerEpoch: epoch, BrokerEpoch: 100, ComparesLogs: true, Partitions: []LeaderAndISRPartition{state}})
		require.NoError(t, all)
		return each[0].Err
	}
	w, state := crashed(nil)
	require.ErrorIs(t, fromController(w, 2, state), kerr.KafkaStorageError)
	w.restart()
	require.ErrorIs(t, fromController(w, 3, state), kerr.KafkaStorageError, "a clean restart changes nothing")

	w, _ = crashed(nil)
	state = w.partitionState(1, everyReplica, everyReplica)
	state.ControllerEpoch = 2
	require.NoError(t, fromController(w, 2, state), "this controller has elected it")
	w.restart()
	require.NoError(t, fromController(w, 3, state), "it has lost nothing since")

	w, state = crashed(&logends.Heap{})
	require.NoError(t, fromController(w, 2, state), "a killed process that wrote nothing in the epoch")
}

// A mirror may have the lost records, and would not notice others at their offsets in the same epoch.
func TestH20_TheOnlyReplicaLeadsInANewEpochAfterAPowerLoss(t *testing.T) {
	only := []int32{1}
	for _, memory := range []*logends.Heap{nil, {}} {
		w := newDoubtsWorld(t)
		w.memory = memory
		w.restart()
		fromController := func(state LeaderAndISRPartition) error {
			all, each := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerEpoch: 2, BrokerEpoch: 100, ComparesLogs: true, Partitions: []LeaderAndISRPartition{state}})
			require.NoError(t, all)
			return each[0].Err
		}
		state := w.partitionState(1, only, only)
		w.applyWithLogComparison(state)
		w.restart(cleanMarker)
		if memory != nil {
			require.NoError(t, fromController(state), "a killed process has lost nothing")
			continue
		}
		require.ErrorIs(t, fromController(state), kerr.KafkaStorageError)
		for _, leader := range []int32{None, 1} {
			state = w.partitionState(leader, only, only)
			state.ControllerEpoch = 2
			require.NoError(t, fromController(state))
		}
	}
}

func TestH20_CrashedLastLiveReplicaLeadsInTheNextEpoch(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	require.NoError(t, w.produceAndWait(1, batch(5, 10)).Err)
	w.crash()
	w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {}, 3: {}})
	again := w.partitionState(1, []int32{1, 2}, []int32{1, 2})
	again.LeaderEpoch = 1
	require.ErrorIs(t, w.apply(again)[0].Err, kerr.StaleControllerEpoch)
	require.Error(t, w.produceAndWait(1, batch(1, 1)).Err)
	w.lead([]int32{1, 2}, []int32{1})
	require.NoError(t, w.produceAndWait(1, batch(1, 1)).Err)
}

func TestH20_ReplicaElectedAfterACrashLeads(t *testing.T) {
	for name, c := range map[string]struct {
		isr   []int32
		later int32
		clean bool
	}{
		"in a later epoch":       {isr: []int32{1, 2}, later: 1},
		"alone in the ISR":       {isr: []int32{1}},
		"after a clean shutdown": {isr: []int32{1, 2}, clean: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.lead([]int32{1, 2}, c.isr)
			require.NoError(t, w.produceAndWait(1, batch(5, 10)).Err)
			if c.clean {
				w.close()
				w.open()
			} else {
				w.crash()
			}
			o := w.partitionState(1, []int32{1, 2}, c.isr)
			o.LeaderEpoch = 1 + c.later
			require.NoError(t, w.apply(o)[0].Err)
		})
	}
}

func TestH34_ReplicaReassignedWithoutStopReplicaStopsLeading(t *testing.T) {
	w := newWorld(t)
	var assignments []Role
	w.m.cfg.OnRoles = func(roles []Role) { assignments = append(assignments, roles...) }
	w.lead([]int32{1, 2}, []int32{1, 2})
	assignments = nil
	wait := w.produce(-1, time.Minute, batch(1, 1))
	metadata := func(epoch int32, replicas ...int32) {
		w.m.StopUnassigned([]Assigned{{TP: topicA, LeaderEpoch: epoch, Replicas: replicas}, {TP: topicref.TopicPartition{Topic: "no"}, LeaderEpoch: epoch, Replicas: replicas}})
	}
	metadata(w.epoch, 2, 3)
	metadata(w.epoch+1, 2, 1)
	require.NotNil(t, w.m.Partition("a", 0), "older news, and news that do not concern it")
	require.Empty(t, assignments)

	metadata(w.epoch+1, 2, 3)
	require.ErrorIs(t, (<-wait)[0].Err, kerr.NotLeaderForPartition)
	require.Nil(t, w.m.Partition("a", 0))
	require.Equal(t, []Role{{TP: topicA, LeaderEpoch: w.epoch + 1, Stopped: true}}, assignments)
	require.EqualValues(t, 1, w.logs.Get(topicA).EndOffset(), "the log is kept")

	w.epoch++
	w.lead([]int32{1, 2}, []int32{1, 2})
	require.NoError(t, w.produceAndWait(1, batch(1, 1)).Err)
}

func TestH34_AReplicaOfADeletedTopicStopsWhenTheNameIsReused(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	metadata := func(id byte, replicas ...int32) {
		w.m.StopUnassigned([]Assigned{{TP: topicA, TopicID: topicref.TopicID{id}, Replicas: replicas}})
	}
	metadata(0, 2, 3)
	metadata(1, 2, 3)
	require.NotNil(t, w.m.Partition("a", 0), "an earlier leader epoch of the same topic")
	metadata(2, 1, 2)
	require.NotNil(t, w.m.Partition("a", 0), "LeaderAndIsr decides for an assigned replica")

	metadata(2, 2, 3)
	require.Nil(t, w.m.Partition("a", 0))
	require.NotNil(t, w.logs.Get(topicA), "the log is kept")
}

func TestTheTopicIDIsReportedBeforeItsLogIsCreated(t *testing.T) {
	w := newWorld(t)
	reported := map[string]topicref.TopicID{}
	w.m.cfg.BeforeLog = func(topic string, id topicref.TopicID) {
		if w.logs.Get(topicA) == nil {
			reported[topic] = id
		}
	}
	w.lead([]int32{1, 2}, []int32{1, 2})
	require.Equal(t, map[string]topicref.TopicID{"a": {1}}, reported)
}

func TestCrashedBrokerLeadsATopicRecreatedOverItsLog(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	require.NoError(t, w.produceAndWait(1, batch(5, 10)).Err)
	w.crash()
	o := w.partitionState(1, []int32{1, 3}, []int32{1, 3})
	o.IsNew, o.LeaderEpoch = true, 0
	require.NoError(t, w.apply(o)[0].Err, "3 would be elected, which has nothing")
	require.NoError(t, w.produceAndWait(1, batch(1, 1)).Err)
	require.EqualValues(t, 6, w.logs.Get(topicA).EndOffset())
}

func TestALateStopReplicaDoesNotDeleteAReplicaThatWasJustUnassigned(t *testing.T) {
	w := newWorld(t)
	w.follow(everyReplica)
	w.follow(everyReplica)
	w.m.StopUnassigned([]Assigned{{TP: topicA, LeaderEpoch: w.epoch + 1, Replicas: []int32{2, 3}}})
	deleteIn := func(epoch int32) error {
		_, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1,
			Partitions: []StopReplica{{Topic: "a", LeaderEpoch: epoch, Delete: true}}})
		return each[0].Err
	}
	require.ErrorIs(t, deleteIn(w.epoch-1), kerr.FencedLeaderEpoch)
	require.NotNil(t, w.logs.Get(topicA))
	require.NoError(t, deleteIn(w.epoch+1))
	require.Nil(t, w.logs.Get(topicA))
}

func TestACrashedFollowerResumesItsEpoch(t *testing.T) {
	w := newWorld(t)
	o := w.partitionState(2, everyReplica, everyReplica)
	require.NoError(t, w.apply(o)[0].Err)
	_, err := w.m.Partition("a", 0).AppendFetched(Fetched{LeaderEpoch: o.LeaderEpoch, Records: stored{epoch: o.LeaderEpoch}.batch()})
	require.NoError(t, err)
	w.crash()
	o.IsNew = false
	require.NoError(t, w.apply(o)[0].Err)
}

func TestH37_ReplicasOfAFormerTopicStopWhateverTheMetadataHas(t *testing.T) {
	own, other := topicref.TopicID{1}, topicref.TopicID{2}
	sibling := topicref.TopicPartition{Topic: "a", Partition: 1}
	for name, c := range map[string]struct {
		removed    []removal.Topic
		introduced []Assigned
		stops      bool
	}{
		"it is deleted":                 {removed: []removal.Topic{removal.TopicOf("a", own)}, stops: true},
		"an earlier topic is deleted":   {removed: []removal.Topic{removal.TopicOf("a", other), {Name: "b"}}},
		"a new topic lacks it":          {introduced: []Assigned{{TP: sibling, TopicID: other}}, stops: true},
		"a new topic has the partition": {introduced: []Assigned{{TP: topicA, TopicID: other}}},
		"its own topic is introduced":   {introduced: []Assigned{{TP: sibling, TopicID: own}}},
		"the new topic has no id":       {introduced: []Assigned{{TP: sibling}}},
	} {
		w := newWorld(t)
		w.lead([]int32{1, 2}, []int32{1, 2})
		w.m.StopFormerTopics(c.removed, c.introduced)
		require.Equal(t, c.stops, !w.m.Hosts(topicA), name)
		require.NotNil(t, w.logs.Get(topicA), name)
	}
}
