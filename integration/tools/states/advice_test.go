package states

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/lane"
	"barnabas/tools/diagnose/finding"
	"barnabas/zkstate"
)

// advice is a finding whose commands are run in its state.
type advice struct {
	rule     string
	variant  string
	replicas string   // of the topic $N, if not defaultReplicas
	topic    []string // its configs
	brokers  []string // their configs; $STORE is a directory
	stage    func(*scene)
	inAdvice bool // the command is quoted in the advice, since only the operator can decide on it
	// typed is what the operator makes of a command that the advice names without its arguments. It is
	// run in place of the finding's commands.
	typed  string
	partly bool // a part of the finding stays, without a command
	// lingers is set for a finding about a client, which stays for some minutes after its last request.
	lingers bool
	// copies holds back new replicas until the writes have been tried, so that the test sees the time
	// during the reassignment.
	copies bool
}

func (a advice) String() string { return strings.TrimSpace(a.rule + " " + a.variant) }

var tiering = []string{
	"remote.log.storage.system.enable=true", "rsm.config.storage.root=$STORE", "rlmm.config.remote.log.metadata.topic.num.partitions=1",
}

var advised = []advice{
	{rule: "single_replica", replicas: "2", topic: []string{"min.insync.replicas=1"}, copies: true},
	{rule: "few_replicas", replicas: "1:2", topic: []string{"min.insync.replicas=1"}, copies: true},
	{rule: "min_isr_above_replicas", variant: "with enough brokers", replicas: "2", copies: true},
	{rule: "min_isr_above_replicas", variant: "with too few brokers", topic: []string{"min.insync.replicas=5"}},
	{rule: "min_isr_leaves_no_room", variant: "with enough brokers", replicas: "1:2", copies: true},
	{rule: "min_isr_leaves_no_room", variant: "with too few brokers", replicas: "1:2:3:4", topic: []string{"min.insync.replicas=4"}},
	{rule: "one_rack", replicas: "1:4", topic: []string{"min.insync.replicas=1"}, copies: true},
	{rule: "rack_loss_below_min_isr", replicas: "1:4:2", copies: true},
	{rule: "uneven_leaders", variant: "by their order", replicas: strings.Repeat("2:1:3,2:4:3,", 12) + "2:1:3"},
	{rule: "uneven_leaders", variant: "with an empty broker", replicas: strings.Repeat("1:2:3,2:3:1,3:1:2,", 12) + "1:2:3"},
	{rule: "unclean_elections", topic: []string{"unclean.leader.election.enable=true"}},
	{rule: "retention_very_short", topic: []string{"retention.ms=50000"}},
	{rule: "retention_below_segment", topic: []string{"retention.bytes=8000000"}},
	{rule: "internal_topic_not_compacted", stage: func(s *scene) { s.override("__consumer_offsets", "cleanup.policy", "delete") }},
	{rule: "leftover_throttles", stage: func(s *scene) { s.holdCopying(s.name) }},
	{rule: "leaders_not_preferred", stage: moveLeader},
	{rule: "leaders_not_preferred", variant: "with a broker down", replicas: "1:2:3,4:2:3,3:1:2", stage: steps(moveLeader, crashes(3)), partly: true},
	{rule: "broker_missing", stage: crashes(3), copies: true},
	{rule: "broker_missing", variant: "during a reassignment", replicas: "1:2:3", stage: steps(holdPlan, crashes(4)), copies: true,
		typed: "broker drain 4 --wait"},
	{rule: "drained_broker_has_replicas", replicas: "1:2:3", copies: true, stage: steps(runs("broker drain 4 --wait --yes"),
		runs("kafka-topics $KAFKA --create --topic $N-late --replica-assignment 4:2:3"))},
	{rule: "offline_partitions", replicas: "2:3", topic: []string{"min.insync.replicas=1"}, stage: loseISR},
	{rule: "reassignment_stalled", variant: "by a throttle", stage: steps(enlargeLog, holdPlan)},
	{rule: "reassignment_stalled", variant: "with a higher throttle", stage: steps(enlargeLog, holdPlan), typed: "reassign throttle 100MB/s"},
	{rule: "reassignment_stalled", variant: "by a broker", replicas: "1:2:3", stage: steps(holdPlan, crashes(4))},
	{rule: "offsets_beyond_end", stage: func(s *scene) { s.commit(1000) }},
	{rule: "offsets_before_start", stage: steps(commit, runs("topic delete-records $N:0 --before-offset 9 --yes"))},
	{rule: "data_loss", stage: recordLoss},
	{rule: "possible_data_loss", stage: func(s *scene) { s.recordElection(15) }},
	{rule: "damaged_records_no_copy", stage: damageAllReplicas},
	{rule: "quarantine_not_empty", replicas: "2:3", topic: []string{"min.insync.replicas=1"}, stage: truncateIntoQuarantine,
		brokers: []string{"log.retention.check.interval.ms=200"}, typed: "unreferenced delete " + firstUnreferenced + " --force"},
	{rule: "scrub_disabled", brokers: []string{"barnabas.scrub.enable=false"}},
	{rule: "scrub_rate_too_low", brokers: []string{"barnabas.scrub.period.ms=10000", "barnabas.scrub.max.bytes.per.second=1024"}},
	{rule: "broker_configs_differ", brokers: []string{"message.max.bytes=$ID000000"}, typed: "config set broker default message.max.bytes=4000000"},
	{rule: "client_unknown_topic", inAdvice: true, stage: askForMissingTopic},
	{rule: "client_timestamps_wrong", stage: produceFromTheFuture, lingers: true},
	{rule: "mirror_paused", stage: steps(createMirror, runs("mirror pause $N"))},
	{rule: "mirror_gap", stage: skipRecordsOfMirror},
	{rule: "mirror_stopped", variant: "accepting the loss", stage: truncateSource},
	{rule: "mirror_stopped", variant: "keeping the copy", stage: truncateSource, typed: "mirror failover $N --topic $N-copy"},
	{rule: "mirror_source_deleted", stage: deleteSource, typed: "topic delete $N-copy"},
	{rule: "mirror_source_recreated", brokers: []string{"barnabas.deleted.topic.retention.ms=0"}, stage: recreateSource,
		typed: "mirror failover $N --topic $N-copy"},
	{rule: "mirror_source_failing", variant: "with the source lost", stage: loseSource, typed: "mirror failover $N"},
	{rule: "mirror_source_failing", variant: "with the source moved", stage: moveSource, typed: "mirror update mirror.yaml"},
	{rule: "mirror_conflicts", stage: createConflict, typed: "mirror update mirror.yaml"},
	{rule: "mirror_long_drill", stage: forgetDrill, typed: "mirror drill end $N"},
	{rule: "dead_letter_topic_unusable", variant: "missing", inAdvice: true, stage: steps(rejectRecord, runs("topic delete dlq.$N --yes"))},
	{rule: "dead_letter_topic_unusable", variant: "not enabled", inAdvice: true,
		stage: steps(rejectRecord, runs("config unset topic dlq.$N errors.deadletterqueue.group.enable --yes"))},
	{rule: "remote_metadata_expires", brokers: tiering, topic: []string{"remote.storage.enable=true"},
		stage: func(s *scene) { s.override("__remote_log_metadata", "retention.ms", "604800000") }},
	{rule: "remote_metadata_few_replicas", brokers: append([]string{"rlmm.config.remote.log.metadata.topic.replication.factor=1"}, tiering...),
		topic: []string{"remote.storage.enable=true"}},
	{rule: "remote_objects_unreferenced", brokers: append([]string{"remote.log.manager.task.interval.ms=100"}, tiering...),
		stage: forgetTieredTopic, typed: "unreferenced delete --all --kind remote"},
	{rule: "internal_topic_tiered", brokers: tiering, stage: func(s *scene) { s.override("__transaction_state", "remote.storage.enable", "true") }},
}

func crashes(id int) func(*scene) {
	return func(s *scene) { require.NoError(s, s.Crash(s.Context(), id)) }
}

// override writes a config that the brokers would refuse in a request.
func (s *scene) override(topic, key, value string) {
	s.eventually(func() error { return znodeHas(zkstate.TopicPath(topic), "")(s, "") })
	configs := s.configs(zkstate.TopicEntity, topic)
	configs[key] = value
	require.NoError(s, s.zk.SetEntityConfig(s.Context(), zkstate.TopicEntity, topic, configs))
}

// enlargeLog adds more than a throttle of 1 B/s copies in a week.
func enlargeLog(s *scene) {
	require.NoError(s, s.client.ProduceSync(s.Context(), &kgo.Record{Topic: s.name, Value: make([]byte, 900_000)}).FirstErr())
}

// loseISR leaves broker 3 with a replica that lacks a record of broker 2, which is down.
func loseISR(s *scene) {
	require.NoError(s, s.Stop(s.Context(), 3))
	require.NoError(s, s.client.ProduceSync(s.Context(), &kgo.Record{Topic: s.name}).FirstErr())
	require.NoError(s, s.Stop(s.Context(), 2))
	require.NoError(s, s.Restart(s.Context(), 3))
}

// askForMissingTopic starts a producer that waits for its topic.
func askForMissingTopic(s *scene) {
	producer := s.newClient(s.T, "admin", kgo.ClientID("shop"), kgo.MetadataMinAge(500*time.Millisecond))
	producer.Produce(s.Context(), &kgo.Record{Topic: "invoices"}, nil)
}

func (s *scene) doctor() []finding.Finding {
	p := s.begin("exec barnabas doctor -o json")
	s.exitCode(p)
	var report struct{ Findings []finding.Finding }
	require.NoError(s, json.Unmarshal([]byte(p.stdout.String()), &report), p.output())
	return report.Findings
}

var quotedCommand = regexp.MustCompile("`(barnabas [^`]+)`")

func (a advice) types(command string) bool { return strings.HasPrefix(a.typed+" ", command+" ") }

// commands returns what doctor advises for the rule now.
func (a advice) commands(s *scene) (commands []string, found bool) {
	for _, f := range s.doctor() {
		if f.Rule != a.rule {
			continue
		}
		found = true
		if a.typed != "" {
			if slices.ContainsFunc(changingCommandsIn(f.Advice), a.types) {
				commands = append(commands, "barnabas "+a.typed)
			}
			continue
		}
		commands = append(commands, f.Commands...)
		for _, quoted := range quotedCommand.FindAllStringSubmatch(f.Advice, -1) {
			if a.inAdvice {
				commands = append(commands, quoted[1])
			}
		}
	}
	return commands, found
}

// TestAdvisedCommandsEndTheirFindingAndStopNoWrites gives each finding a cluster of its own.
func TestAdvisedCommandsEndTheirFindingAndStopNoWrites(t *testing.T) {
	lane.Long(t)
	for _, a := range lane.Sample(t, advised, 5) {
		t.Run(a.String(), a.follow)
	}
}

func (a advice) follow(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	var overrides []string
	for _, config := range a.brokers {
		overrides = append(overrides, strings.ReplaceAll(config, "$STORE", store))
	}
	s := newSite(t, overrides...).scene(t, "orders")
	s.store = store
	s.createTopic(s.name, cmp.Or(a.replicas, defaultReplicas), a.topic...)
	if a.stage != nil {
		a.stage(s)
	}
	var commands []string
	s.eventually(func() error {
		commands, _ = a.commands(s)
		return equal("whether doctor advises a command", len(commands) > 0, true, nil)
	})
	writable := s.tryWrite() == nil
	if a.copies {
		s.holdCopying(s.name)
	}
	for _, line := range slices.Compact(commands) {
		p := s.beginConfirmed(line)
		s.await(p, func() bool { return s.moving(s.name) })
		var refused error
		if s.moving(s.name) {
			refused = s.tryWrite()
		}
		if a.copies {
			s.releaseCopying(s.name)
		}
		require.Zero(t, s.exitCode(p), "%s: %s", line, p.output())
		t.Logf("%s\n%s", line, p.output())
		refused = errors.Join(refused, s.tryWrite())
		if writable && refused != nil {
			assert.Regexp(t, `(?i)warning.*acks=all`, p.output(), "%s stops writes without a warning: %v", line, refused)
		}
	}
	s.eventually(func() error {
		commands, found := a.commands(s)
		if a.partly {
			found = len(commands) > 0
		}
		return errors.Join(equal("whether doctor still has the finding", found && !a.lingers, false, nil), s.tryWrite())
	})
}

// beginConfirmed adds --yes to a command that cannot be undone, as an operator would at its prompt.
func (s *scene) beginConfirmed(line string) *process {
	return s.begin(fmt.Sprintf("%s; status=$?; [ $status = 2 ] || exit $status; %[1]s --yes", line))
}

// tryWrite returns an error only if the leader of partition 0 refuses acks=all, or if there is none.
// It retries while leadership moves.
func (s *scene) tryWrite() (refusal error) {
	s.eventually(func() error {
		state, err := zkstate.DecodePartitionState(s.znode(zkstate.PartitionStatePath(s.name, 0)))
		if err != nil || state.Leader < 0 {
			refusal = kerr.LeaderNotAvailable
			return err
		}
		req := kmsg.NewPtrProduceRequest()
		req.Acks = -1
		req.Topics = []kmsg.ProduceRequestTopic{{Topic: s.name, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: oneRecord()}}}}
		resp, err := req.RequestWith(s.Context(), s.client.Broker(int(state.Leader)))
		if err != nil {
			return err
		}
		refusal = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		if errors.Is(refusal, kerr.NotEnoughReplicas) || errors.Is(refusal, kerr.NotEnoughReplicasAfterAppend) {
			return nil
		}
		return refusal
	})
	return refusal
}

func oneRecord() []byte {
	record := kmsg.Record{Key: []byte("k")}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	at := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{Magic: 2, FirstTimestamp: at, MaxTimestamp: at, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: 1, Records: record.AppendTo(nil)}
	const afterLength, afterCRC = 12, 21
	encoded := batch.AppendTo(nil)
	batch.Length = int32(len(encoded) - afterLength)
	batch.CRC = int32(crc32.Checksum(encoded[afterCRC:], crc32.MakeTable(crc32.Castagnoli)))
	return batch.AppendTo(nil)
}
