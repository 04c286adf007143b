package interop

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// patience limits every wait, with a margin for a JVM on a busy machine.
const patience = 3 * time.Minute

// Topic administration under each kind of controller, with replicas on both kinds: reassignments
// and elections by request and by znode, configs, deletion and re-creation.
func TestTopicsAreAdministeredInMixedClusters(t *testing.T) {
	t.Parallel()
	for i, mix := range mixes {
		if !lane.Include(t, mixInTurn(i, 1)) {
			continue
		}
		t.Run(mix.name, func(t *testing.T) {
			t.Parallel()
			m := startMix(t, mix.ibp, mix.programs, mix.versions, longSession)
			m.create(t, "first", 3)
			m.write(t, "first", 0, 100)
			t.Run("moves by request", m.reassignsByRequest)
			t.Run("moves by znode", m.reassignsByZnode)
			t.Run("throttled moves", m.reassignsThrottled)
			t.Run("preferred election", m.electsPreferred)
			t.Run("configuration", m.checkTopicConfigChange)
			t.Run("second life", m.recreatesTopic)
			t.Run("producer ids", m.checkProducerIDsUnique)
		})
	}
}

func (m *mixed) write(t *testing.T, topic string, p int32, n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := m.client.ProduceSync(ctx, cluster.Records(topic, p, n, []byte("x"))...).FirstErr(); err != nil {
		r, zkErr := m.zk.One(lane.Patience(t), zkstate.Get(zkstate.PartitionStatePath(topic, p)))
		require.NoError(t, err, "%s-%d, of which ZooKeeper has %s (%v)", topic, p, r.Data, zkErr)
	}
}

// endOffset returns the end offset that the partition's leader reports.
func (m *mixed) endOffset(t *testing.T, topic string, p int32) int64 {
	t.Helper()
	var end int64
	cluster.Eventually(t, patience, func() error {
		offsets, err := m.admin.ListEndOffsets(lane.Patience(t), topic)
		if err != nil {
			return err
		}
		o, ok := offsets.Lookup(topic, p)
		if !ok {
			return errors.New("no such partition yet")
		}
		end = o.Offset
		return o.Err
	}, "end offset")
	return end
}

// waitReplicas waits until ZooKeeper has the replicas assigned and all in sync, led by one of them.
func (m *mixed) waitReplicas(t *testing.T, topic string, p int32, want ...int32) {
	t.Helper()
	cluster.Eventually(t, patience, func() error {
		results, err := m.zk.Do(lane.Patience(t), []zkstate.Op{zkstate.Get(zkstate.TopicPath(topic)), zkstate.Get(zkstate.PartitionStatePath(topic, p))})
		if err != nil {
			return err
		}
		for _, r := range results {
			if r.Err != nil {
				return r.Err
			}
		}
		assigned, err := zkstate.DecodeTopicAssignment(results[0].Data)
		if err != nil {
			return err
		}
		state, err := zkstate.DecodePartitionState(results[1].Data)
		if err != nil {
			return err
		}
		now := assigned.Partitions[p]
		if !slices.Equal(now.Replicas, want) || now.Reassigning() || !slices.Equal(slices.Sorted(slices.Values(state.ISR)), slices.Sorted(slices.Values(want))) || !slices.Contains(want, state.Leader) {
			return fmt.Errorf("assigned %+v, state %+v", now, state)
		}
		return nil
	}, fmt.Sprintf("replicas %v of %s-%d", want, topic, p))
}

// waitISR waits until ZooKeeper has the ISR, in any order.
func (m *mixed) waitISR(t *testing.T, topic string, want ...int32) {
	t.Helper()
	cluster.Eventually(t, patience, func() error {
		r, err := m.zk.One(lane.Patience(t), zkstate.Get(zkstate.PartitionStatePath(topic, 0)))
		if err != nil {
			return err
		}
		state, err := zkstate.DecodePartitionState(r.Data)
		if err == nil && !slices.Equal(slices.Sorted(slices.Values(state.ISR)), slices.Sorted(slices.Values(want))) {
			err = fmt.Errorf("%+v", state)
		}
		return err
	}, fmt.Sprintf("ISR %v of %s-0", want, topic))
}

func (m *mixed) reassignsByRequest(t *testing.T) {
	for _, target := range [][]int32{{1, 2}, {2, 3}, {3, 1}, {1, 2, 3}} {
		var req kadm.AlterPartitionAssignmentsReq
		req.Assign("first", 0, target)
		responses, err := m.admin.AlterPartitionAssignments(lane.Patience(t), req)
		require.NoError(t, err)
		require.NoError(t, responses.Error())
		m.waitReplicas(t, "first", 0, target...)
		m.write(t, "first", 0, 10)
	}
	require.EqualValues(t, 140, m.endOffset(t, "first", 0))
}

func (m *mixed) reassignsByZnode(t *testing.T) {
	for _, target := range [][]int32{{2, 1}, {3, 2}, {3, 1, 2}} {
		data := zkstate.EncodeReassignments([]zkstate.Reassignment{{TopicPartition: topicref.TopicPartition{Topic: "first", Partition: 1}, Replicas: target}})
		_, err := m.zk.One(lane.Patience(t), zkstate.Create(zkstate.ReassignPartitionsPath, data))
		require.NoError(t, err)
		m.waitReplicas(t, "first", 1, target...)
		m.waitGone(t, zkstate.ReassignPartitionsPath)
		m.write(t, "first", 1, 10)
	}
	require.EqualValues(t, 30, m.endOffset(t, "first", 1))
}

// reassignsThrottled reassigns a partition to the other kind of broker and back, under leader and
// follower throttles. Kafka measures its rate over eleven seconds, so a short reassignment shows
// only that it was slowed and completed.
func (m *mixed) reassignsThrottled(t *testing.T) {
	const rate, volume = 2 << 20, 6 << 20
	ctx := lane.Patience(t)
	setBrokers := func(op kadm.IncrementalOp, value *string) {
		_, err := m.admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Op: op, Name: "leader.replication.throttled.rate", Value: value}, {Op: op, Name: "follower.replication.throttled.rate", Value: value}}, 1, 2, 3)
		require.NoError(t, err)
	}
	require.NoError(t, m.createOn(t, "heavy", []int32{1}, map[string]*string{"min.insync.replicas": stringPtr("1"),
		"leader.replication.throttled.replicas": stringPtr("*"), "follower.replication.throttled.replicas": stringPtr("*")}))
	m.WaitWhole(t, "heavy", 1, 1)
	var records []*kgo.Record
	for range volume / (64 << 10) {
		random := make([]byte, 64<<10)
		_, _ = rand.Read(random)
		records = append(records, &kgo.Record{Topic: "heavy", Value: random})
	}
	require.NoError(t, m.client.ProduceSync(ctx, records...).FirstErr())
	setBrokers(kadm.SetConfig, stringPtr(fmt.Sprint(rate)))
	// Wait until a broker has learned the throttle from ZooKeeper, or the reassignment would end at
	// once. Kafka 2.4 does not describe the rates, but in every mix broker 1 or 2 does, and a
	// throttle on either broker is enough.
	cluster.Eventually(t, patience, func() error {
		found, err := m.admin.DescribeBrokerConfigs(ctx, 1, 2)
		if err != nil {
			return err
		}
		for _, broker := range found {
			known := 0
			for _, c := range broker.Configs {
				if strings.HasSuffix(c.Key, ".replication.throttled.rate") && c.MaybeValue() == fmt.Sprint(rate) {
					known++
				}
			}
			if known == 2 {
				return nil
			}
		}
		return errors.New("neither does")
	}, "one of the first two knows its rates")
	for _, target := range []int32{2, 1} {
		var req kadm.AlterPartitionAssignmentsReq
		req.Assign("heavy", 0, []int32{target})
		began := time.Now()
		responses, err := m.admin.AlterPartitionAssignments(ctx, req)
		require.NoError(t, err)
		require.NoError(t, responses.Error())
		m.waitReplicas(t, "heavy", 0, target)
		require.Greater(t, time.Since(began), volume/rate*time.Second/2, "to broker %d", target)
	}
	setBrokers(kadm.DeleteConfig, nil)
	require.EqualValues(t, volume/(64<<10), m.endOffset(t, "heavy", 0))
}

func (m *mixed) waitGone(t *testing.T, path string) {
	t.Helper()
	cluster.Eventually(t, patience, func() error {
		_, err := m.zk.One(lane.Patience(t), zkstate.Exists(path))
		if errors.Is(err, zkstate.ErrNoNode) {
			return nil
		}
		return fmt.Errorf("still there (%w)", err)
	}, path+" goes")
}

func (m *mixed) waitLeader(t *testing.T, topic string, p, want int32) {
	t.Helper()
	cluster.Eventually(t, patience, func() error {
		r, err := m.zk.One(lane.Patience(t), zkstate.Get(zkstate.PartitionStatePath(topic, p)))
		if err != nil {
			return err
		}
		state, err := zkstate.DecodePartitionState(r.Data)
		if err == nil && state.Leader != want {
			err = fmt.Errorf("%+v", state)
		}
		return err
	}, fmt.Sprintf("%d leads %s-%d", want, topic, p))
}

// electsPreferred makes each broker in turn the preferred replica, which does not change the
// leader, and then triggers the election, by request and by znode.
func (m *mixed) electsPreferred(t *testing.T) {
	ctx := lane.Patience(t)
	for i, leader := range []int32{1, 2, 3} {
		var req kadm.AlterPartitionAssignmentsReq
		replicas := []int32{leader, leader%3 + 1, (leader+1)%3 + 1}
		req.Assign("first", 2, replicas)
		responses, err := m.admin.AlterPartitionAssignments(ctx, req)
		require.NoError(t, err)
		require.NoError(t, responses.Error())
		m.waitReplicas(t, "first", 2, replicas...)
		if i%2 == 0 {
			data := zkstate.EncodePreferredReplicaElection([]topicref.TopicPartition{{Topic: "first", Partition: 2}})
			_, err := m.zk.One(ctx, zkstate.Create(zkstate.PreferredReplicaElectionPath, data))
			require.NoError(t, err)
			m.waitGone(t, zkstate.PreferredReplicaElectionPath)
		} else {
			var which kadm.TopicsSet
			which.Add("first", 2)
			_, err := m.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, which)
			require.NoError(t, err)
		}
		m.waitLeader(t, "first", 2, leader)
		m.write(t, "first", 2, 10)
	}
	require.EqualValues(t, 30, m.endOffset(t, "first", 2))
}

// checkTopicConfigChange sets and lifts a topic's batch size limit. Leaders of both kinds reject a
// large batch and then accept it, and all brokers describe the same config.
//
// The topics are unreplicated. A Kafka 2.4 follower that learns of the lifted limit later than its
// leader would reject the fetched batch permanently.
func (m *mixed) checkTopicConfigChange(t *testing.T) {
	ctx := lane.Patience(t)
	var topics []string
	for _, b := range m.Brokers {
		topic := fmt.Sprintf("limited-%d", b.ID)
		require.NoError(t, m.createOn(t, topic, []int32{int32(b.ID)}, map[string]*string{"min.insync.replicas": stringPtr("1")}))
		m.WaitWhole(t, topic, 1, 1)
		topics = append(topics, topic)
	}
	set := func(op kadm.IncrementalOp, value *string) {
		_, err := m.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: op, Name: "max.message.bytes", Value: value}}, topics...)
		require.NoError(t, err)
	}
	incompressible := make([]byte, 5000)
	_, _ = rand.Read(incompressible)
	big := func(topic string) error {
		return m.client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: incompressible}).FirstErr()
	}
	set(kadm.SetConfig, kmsg.StringPtr("2000"))
	for _, topic := range topics {
		cluster.Eventually(t, patience, func() error {
			if err := big(topic); !errors.Is(err, kerr.MessageTooLarge) {
				return fmt.Errorf("the response has the error %w", err)
			}
			return nil
		}, "the leader of "+topic+" refuses")
	}
	for _, b := range m.Brokers {
		req := kmsg.NewPtrDescribeConfigsRequest()
		resource := kmsg.NewDescribeConfigsRequestResource()
		resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeTopic, topics[0], []string{"max.message.bytes"}
		req.Resources = append(req.Resources, resource)
		response, err := m.client.Broker(b.ID).RetriableRequest(ctx, req)
		require.NoError(t, err)
		described := response.(*kmsg.DescribeConfigsResponse).Resources[0].Configs
		require.Len(t, described, 1, "broker %d", b.ID)
		require.Equal(t, "2000", *described[0].Value, "broker %d", b.ID)
	}
	set(kadm.DeleteConfig, nil)
	for _, topic := range topics {
		cluster.Eventually(t, patience, func() error { return big(topic) }, "the leader of "+topic+" takes it")
	}
}

// recreatesTopic deletes a topic and creates it again. Nothing of the old topic remains, and the
// new one works on every broker.
func (m *mixed) recreatesTopic(t *testing.T) {
	ctx := lane.Patience(t)
	for life := range 3 {
		partitions := 2 + life
		m.create(t, "lives", partitions)
		for p := range int32(partitions) {
			m.write(t, "lives", p, 10)
			require.EqualValues(t, 10, m.endOffset(t, "lives", p), "life %d", life)
		}
		deleted, err := m.admin.DeleteTopics(ctx, "lives")
		require.NoError(t, err)
		require.NoError(t, deleted.Error())
		m.waitGone(t, zkstate.TopicPath("lives"))
		m.client.PurgeTopicsFromClient("lives")
	}
}

// checkProducerIDsUnique requests producer ids from every broker. No id may be issued twice,
// whether a broker gets its id blocks from ZooKeeper or from the controller.
func (m *mixed) checkProducerIDsUnique(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	owner := map[int64]int{}
	for range 20 {
		for _, b := range m.Brokers {
			cluster.Eventually(t, patience, func() error {
				response, err := m.client.Broker(b.ID).RetriableRequest(ctx, kmsg.NewPtrInitProducerIDRequest())
				if err != nil {
					return err
				}
				resp := response.(*kmsg.InitProducerIDResponse)
				if resp.ErrorCode != 0 {
					// The error may be COORDINATOR_LOAD_IN_PROGRESS while the broker waits for an
					// id block.
					return kerr.ErrorForCode(resp.ErrorCode)
				}
				require.NotContains(t, owner, resp.ProducerID, "broker %d", b.ID)
				owner[resp.ProducerID] = b.ID
				return nil
			}, fmt.Sprintf("broker %d gives an id", b.ID))
		}
	}
}
