package failures

import (
	"encoding/binary"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
)

var missingACLs = failure{
	name: "no ACLs for the checks", user: "guest", rule: "check_skipped", mentions: "log directories of broker 1", exit: exitIncomplete,
	induce: func(*testCluster) {},
	repair: func(w *testCluster) { // grants what docs/health.md lists
		for _, step := range []struct {
			command string
			acls    []string
		}{
			{"health", []string{"--cluster --operation Describe", "--topic * --operation Describe --operation DescribeConfigs"}},
			{"doctor", []string{"--cluster --operation DescribeConfigs", "--topic * --operation Read", "--group * --transactional-id * --operation Describe"}},
		} {
			for _, acl := range step.acls {
				w.runUntilSuccess("kafka-acls --add --allow-principal User:guest %s", acl)
			}
			cluster.Eventually(w.T, waitTimeout, func() string {
				if _, output, code := w.runAs("guest", step.command); code != 0 {
					return step.command + ": " + output
				}
				return ""
			})
		}
	},
}

// Only Apache Kafka's controller keeps an assignment that lists a replica twice.
var duplicateReplica = failure{
	name: "replica listed twice", rule: "duplicate_replicas", mentions: "twice-0",
	induce: func(w *testCluster) {
		w.write(zkstate.Create(zkstate.TopicPath("twice"), []byte(`{"version":1,"partitions":{"0":[1,1]}}`)))
	},
}

func groupFailures() []failure {
	join := func(w *testCluster, group string) {
		client := w.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.ClientID("till"), kgo.DisableAutoCommit())
		require.NotEmpty(w, client.PollFetches(lane.Patience(w)).Records())
	}
	commit := func(w *testCluster, group string, offset int64) {
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, offset, -1)
		require.NoError(w, kadm.NewClient(w.client()).CommitAllOffsets(lane.Patience(w), group, offsets))
	}
	return []failure{{
		name: "group without members", rule: "group_without_members", mentions: "billing (lag 700)",
		induce: func(w *testCluster) {
			w.create("orders", "1")
			w.produce("orders", 0, 700, 1)
			w.runUntilSuccess("group reset billing --topic orders --to-earliest")
		},
	}, {
		name: "consumer stopped committing", rule: "group_stalled", mentions: "lag 700; its members heartbeat: till",
		induce: func(w *testCluster) { join(w, "billing") },
		extraCheck: func(w *testCluster) {
			// Only the command is checked here, because the web console has no --stall-time. The
			// tests in integration/tools/verdicts wait for the console to report a stalled group.
			w.runUntil(0, matches(`(?m)^billing .* stalled, no progress on orders-0`), "group list --stall-time 2s")
		},
	}, {
		name: "consumer never committed", rule: "group_stalled", mentions: "audit orders-0",
		induce:     func(w *testCluster) { join(w, "audit") },
		extraCheck: func(w *testCluster) { w.runUntil(0, matches(`(?m)^audit .* unknown \(1 partition\)`), "group list") },
	}, {
		name: "offset beyond the end", rule: "offsets_beyond_end", mentions: "it's $late", remedy: true,
		induce: func(w *testCluster) { commit(w, "-it's $late", 9000) },
	}, {
		name: "records deleted before they were consumed", rule: "offsets_before_start", mentions: "billing", remedy: true,
		induce: func(w *testCluster) {
			var offsets kadm.Offsets
			offsets.AddOffset("orders", 0, 100, -1)
			deleted, err := kadm.NewClient(w.client()).DeleteRecords(lane.Patience(w), offsets)
			require.NoError(w, err)
			require.NoError(w, deleted.Error())
		},
	}}
}

func throttleFailures() []failure {
	return []failure{{
		name: "leftover throttles", rule: "leftover_throttles", mentions: "broker 1 the default of all brokers throttled", remedy: true,
		induce: func(w *testCluster) {
			w.create("throttled", "1", "leader.replication.throttled.replicas=0:1")
			w.runUntilSuccess("kafka-configs --alter --entity-type brokers --entity-name 1 --add-config leader.replication.throttled.rate=1000")
			w.runUntilSuccess("kafka-configs --alter --entity-type brokers --entity-default --add-config follower.replication.throttled.rate=1000")
		},
		repair: func(w *testCluster) {
			cluster.Eventually(w.T, waitTimeout, func() string {
				if found, complete, output := w.doctor("admin", "leftover_throttles", ""); len(found) > 0 || !complete {
					return output
				}
				return ""
			})
		},
	}}
}

func twoRacks(_ *testing.T, id int) map[string]string {
	return map[string]string{"broker.rack": []string{"a", "a", "b"}[id-1]}
}

func topicFailures() []failure {
	topic := func(name, rule string, exit int, topic, assignment string, configs ...string) failure {
		return failure{name: name, rule: rule, exit: exit, remedy: true, induce: func(w *testCluster) { w.create(topic, assignment, configs...) }, repair: func(w *testCluster) {
			if w.runUntil(0, contains(`"reassigning_partitions": 0`), "health -o json"); !strings.HasPrefix(topic, "__") {
				w.delete(topic)
			}
		}}
	}
	hanging := topic("hanging transaction", "hanging_transactions", exitUnhealthy, "hanging", "1:3")
	hanging.induce = func(w *testCluster) { w.create("hanging", "1:3"); w.writeHangingTransaction("hanging") }
	return []failure{
		topic("replication factor below min ISR", "min_isr_above_replicas", 0, "few", "1", "min.insync.replicas=2"),
		topic("min ISR above the number of brokers", "min_isr_above_replicas", 0, "many", "1:2:3", "min.insync.replicas=4"),
		topic("min ISR equal to the replication factor", "min_isr_leaves_no_room", 0, "tight", "1:3", "min.insync.replicas=2"),
		topic("single replica", "single_replica", 0, "single", "2"),
		topic("replicas in one rack", "one_rack", 0, "racked", "1:2"),
		topic("leader imbalance", "uneven_leaders", 0, "skewed", strings.Repeat("1:2:3,", 11)+"1:2:3"),
		topic("unclean election enabled", "unclean_elections", 0, "unclean", "1:3", "unclean.leader.election.enable=true"),
		topic("retention of a second", "retention_very_short", 0, "brief", "1:3", "retention.ms=1000"),
		topic("retention below a segment", "retention_below_segment", 0, "small", "1:3", "retention.bytes=2000000"),
		topic("offsets topic not compacted", "internal_topic_not_compacted", 0, "__consumer_offsets", "1:3", "cleanup.policy=delete"),
		hanging,
	}
}

// writeHangingTransaction writes a transactional batch with an hour-old timestamp to partition 0.
// No coordinator knows its transaction.
func (w *testCluster) writeHangingTransaction(topic string) {
	record := kmsg.Record{Value: []byte("v")}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	const transactional, lengthEnd, crcEnd = 0x10, 12, 21
	at := time.Now().Add(-time.Hour).UnixMilli()
	batch := (&kmsg.RecordBatch{Magic: 2, Attributes: transactional, FirstTimestamp: at, MaxTimestamp: at, ProducerID: 4711, NumRecords: 1, Records: record.AppendTo(nil)}).AppendTo(nil)
	binary.BigEndian.PutUint32(batch[lengthEnd-4:], uint32(len(batch)-lengthEnd))
	binary.BigEndian.PutUint32(batch[crcEnd-4:], crc32.Checksum(batch[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Acks, req.TimeoutMillis = new("lost"), -1, 60_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	require.Zero(w, w.request(1, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}
