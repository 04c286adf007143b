package recovery

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
	"barnabas/zkstate/losses"
	"barnabas/zkstate/zkstamp"
	"barnabas/zkstate/zktest"
)

var idA, idB = topicref.TopicID{1}, topicref.TopicID{2}

// replica returns a log of topic t with id A. epochs are pairs of a leader epoch and its first offset.
func replica(partition int32, end, committed int64, epochs ...int64) Replica {
	r := Replica{Topic: "t", TopicID: idA.String(), Partition: partition, End: end, HighWatermark: committed, HighestEpoch: -1}
	for pair := range slices.Chunk(epochs, 2) {
		r.Epochs, r.HighestEpoch = append(r.Epochs, Epoch{int32(pair[0]), pair[1]}), int32(pair[0])
	}
	return r
}

// reportsOf returns the reports of brokers 1, 2 and so on.
func reportsOf(replicas ...[]Replica) (reports []Report, c Choices) {
	for i, list := range replicas {
		reports = append(reports, Report{Broker: int32(i + 1), ClusterID: "c", ScannedMs: time.Now().UnixMilli(), Replicas: list})
		c.Brokers = append(c.Brokers, int32(i+1))
	}
	return reports, c
}

func topicZnode(id topicref.TopicID, partitions ...zkstate.ReplicaAssignment) []byte {
	t := zkstate.TopicAssignment{Version: 3, ID: id, Partitions: map[int32]zkstate.ReplicaAssignment{}}
	for i, p := range partitions {
		t.Partitions[int32(i)] = p
	}
	return t.Encode()
}

func on(brokers ...int32) zkstate.ReplicaAssignment {
	return zkstate.ReplicaAssignment{Replicas: brokers}
}

func quietly(string, int, int) {}

// ensemble is a ZooKeeper with the znodes of a backup.
type ensemble struct {
	t  *testing.T
	zk *zkstate.Client
}

func restore(t *testing.T, znodes map[string][]byte) ensemble {
	quiet, _ := test.NewNullLogger()
	zk, err := zkstate.Connect(zkstate.Config{Servers: zktest.Embedded(t).Addr(), Log: logrus.NewEntry(quiet)})
	require.NoError(t, err)
	t.Cleanup(zk.Close)
	for _, path := range slices.Sorted(maps.Keys(znodes)) {
		require.NoError(t, zk.CreateRecursive(t.Context(), path, znodes[path]))
	}
	return ensemble{t, zk}
}

func (e ensemble) plan(reports []Report, c Choices) (*Plan, error) {
	tree, err := ReadTree(e.t.Context(), e.zk, reports, quietly)
	require.NoError(e.t, err)
	return NewPlan(reports, tree, c)
}

// recover applies a plan, and checks that another run has nothing left to write.
func (e ensemble) recover(reports []Report, c Choices) *Plan {
	e.t.Helper()
	p, err := e.plan(reports, c)
	require.NoError(e.t, err)
	require.NoError(e.t, p.Apply(e.t.Context(), e.zk, quietly))
	again, err := e.plan(reports, c)
	require.NoError(e.t, err)
	require.Empty(e.t, again.ops)
	return p
}

func (e ensemble) get(path string) zkstate.Result {
	r, _ := e.zk.One(e.t.Context(), zkstate.Get(path))
	return r
}

func (e ensemble) configs(topic string) zkstate.EntityConfig {
	c, err := zkstate.DecodeEntityConfig(e.get(zkstate.EntityPath(zkstate.TopicEntity, topic)).Data)
	require.NoError(e.t, err)
	return c
}

func TestOnlyTheMostCompleteLogsAreInTheISR(t *testing.T) {
	damaged, offline, expired := replica(0, 9, 9, 1, 0), replica(0, 0, 0), replica(0, 20, 20)
	damaged.Damaged, offline.Offline, expired.Start = true, true, 20
	for name, c := range map[string]struct {
		logs []Replica
		isr  []int32
	}{
		"the longest":                  {[]Replica{replica(0, 5, 5, 1, 0), replica(0, 9, 5, 1, 0), replica(0, 9, 0, 1, 0)}, []int32{2, 3}},
		"a higher epoch before length": {[]Replica{replica(0, 9, 4, 1, 0), replica(0, 6, 6, 1, 0, 2, 4)}, []int32{2}},
		"committed before an epoch":    {[]Replica{replica(0, 9, 9, 1, 0), replica(0, 6, 4, 1, 0, 2, 4)}, []int32{1}},
		"whole before damaged":         {[]Replica{damaged, replica(0, 9, 9, 1, 0)}, []int32{2}},
		"damaged before shorter":       {[]Replica{damaged, replica(0, 7, 7, 1, 0)}, []int32{1}},
		"empty before unloadable":      {[]Replica{offline, replica(0, 0, 0)}, []int32{2}},
		"expired before outdated":      {[]Replica{replica(0, 9, 9, 1, 0), expired}, []int32{2}},
	} {
		reports, choices := reportsOf(slices.Collect(slices.Chunk(c.logs, 1))...)
		p, err := NewPlan(reports, Tree{}, choices)
		require.NoError(t, err, name)
		assert.ElementsMatch(t, c.isr, p.Topics[0].Partitions[0].ISR, name)
		assert.Len(t, p.Topics[0].Partitions[0].Replicas, len(c.logs), name)
	}
}

func TestRecordsThatWillBeTruncatedAreNamed(t *testing.T) {
	reports, choices := reportsOf([]Replica{replica(0, 9, 4, 1, 0)}, []Replica{replica(0, 6, 6, 1, 0, 2, 4)}, []Replica{replica(0, 3, 3, 1, 0)})
	p, err := NewPlan(reports, Tree{}, choices)
	require.NoError(t, err)
	notes := slices.DeleteFunc(p.Notes, func(note string) bool { return !strings.Contains(note, "quarantine") })
	require.Len(t, notes, 1)
	assert.Regexp(t, "^Broker 1 has offsets 4 to 8 of t-0 .* --leader t-0=1 ", notes[0])
}

func TestALossIsRecordedUnlessTheReportsRuleItOut(t *testing.T) {
	chosen, offline := replica(0, 6, 4, 1, 0, 2, 4), replica(0, 0, 0)
	offline.Offline = true
	const leads = ": broker 1 leads from epoch 10002 after barnabas recover"
	for name, c := range map[string]struct {
		other          Replica
		lost, assigned []int32
		want           string
	}{
		"a shorter log":             {other: replica(0, 3, 3, 1, 0)},
		"a diverged end":            {other: replica(0, 9, 4, 1, 0), want: "records from offset 4 on may be lost" + leads},
		"a diverged, committed end": {other: replica(0, 9, 8, 1, 0), want: "offsets 4-7 are lost" + leads},
		"a shorter, later history":  {other: replica(0, 5, 5, 1, 0, 3, 3), want: "offsets 3-4 are lost: broker 1 leads from epoch 10003 after barnabas recover"},
		"two later epochs":          {other: replica(0, 9, 9, 1, 0, 2, 4, 3, 5, 4, 8), want: "offsets 5-8 are lost: broker 1 leads from epoch 10004 after barnabas recover"},
		"a log that lost its end":   {other: replica(0, 3, 8, 1, 0), want: "offsets 6-7 are lost" + leads},
		"an unloadable log":         {other: offline, want: "records from offset 6 on may be lost" + leads + ", without broker 2"},
		"a lost broker":             {other: chosen, lost: []int32{3}, want: "records from offset 6 on may be lost" + leads + ", without broker 3"},
		"one that was no replica":   {other: chosen, lost: []int32{3}, assigned: []int32{1, 2}},
	} {
		reports, choices := reportsOf([]Replica{chosen}, []Replica{c.other})
		choices.Lost, choices.Leaders = c.lost, map[topicref.TopicPartition]int32{{Topic: "t"}: 1}
		backup := map[string][]byte{}
		if c.assigned != nil {
			backup[zkstate.TopicPath("t")] = topicZnode(idA, on(c.assigned...))
		}
		e := restore(t, backup)
		e.recover(reports, choices)
		got := ""
		for _, l := range losses.Decode("t", e.get(losses.Path("t")).Data).Losses {
			got += l.String()
		}
		assert.Equal(t, c.want, got, name)
	}
}

func TestRetentionIsNotResumedForATopicThatMayBeCompacted(t *testing.T) {
	log := replica(0, 9, 9, 1, 0)
	log.Compacted = true
	reports, choices := reportsOf([]Replica{log})
	p, err := NewPlan(reports, Tree{zkstate.TopicsPath: {Children: []string{"t"}}, zkstate.TopicPath("t"): {Data: topicZnode(idA, on(1))},
		zkstate.EntityPath(zkstate.TopicEntity, "t"): {Data: zkstate.EntityConfig{"cleanup.policy": "delete"}.Encode()}}, choices)
	require.NoError(t, err)
	assert.Contains(t, p.Topics[0].Overrides, Override{Name: "retention.ms", Value: "-1"})
}

func TestRetentionIsNotResumedForAnApplicationsState(t *testing.T) {
	for topic, resumed := range map[string]bool{"app-counts-changelog": false, "app-by-key-repartition": false, "connect-offsets": false, "orders": true} {
		log := replica(0, 9, 9, 1, 0)
		log.Topic = topic
		reports, choices := reportsOf([]Replica{log})
		p, err := NewPlan(reports, Tree{}, choices)
		require.NoError(t, err)
		assert.Contains(t, p.Topics[0].Overrides, Override{Name: "retention.ms", Value: "-1", Temporary: resumed}, topic)
	}
}

func TestRetentionIsNotResumedIfItWasLonger(t *testing.T) {
	const day = int64(24 * time.Hour / time.Millisecond)
	month := zkstate.EntityConfig{"retention.ms": strconv.FormatInt(30*day, 10), "remote.storage.enable": "true"}
	for name, c := range map[string]struct {
		local, remote, down int64 // the ages of the first segments at the scan, and the time since the broker ran
		backup              zkstate.EntityConfig
		resumed             bool
	}{
		"within the default":      {local: 7 * day, resumed: true},
		"beyond the default":      {local: 8 * day},
		"expired while down":      {local: 9 * day, down: 2 * day, resumed: true},
		"tiered without a backup": {remote: day},
		"tiered after the backup": {remote: day, backup: zkstate.EntityConfig{}},
		"within the backup's":     {local: 8 * day, remote: 29 * day, backup: month, resumed: true},
		"beyond the backup's":     {local: day, remote: 31 * day, backup: month},
		"compacted in the backup": {local: 99 * day, backup: zkstate.EntityConfig{"cleanup.policy": "compact"}, resumed: true},
	} {
		log, metadata, tree := replica(0, 9, 9, 1, 0), replica(0, 2, 2, 0, 0), Tree{}
		now := time.Now().UnixMilli()
		log.OldestMs, metadata.Topic = now-c.local, remoteMetadataTopic
		if c.remote > 0 {
			metadata.Remote = []RemotePartition{{Topic: "t", TopicID: idA.String(), OldestMs: now - c.remote}}
		}
		if c.backup != nil {
			tree[zkstate.TopicPath("t")] = Znode{Data: topicZnode(idA, on(1))}
			tree[zkstate.EntityPath(zkstate.TopicEntity, "t")] = Znode{Data: c.backup.Encode()}
		}
		reports, choices := reportsOf([]Replica{log, metadata})
		reports[0].StampedMs, reports[0].Configs.RetentionMs = now-c.down, 7*day
		p, err := NewPlan(reports, tree, choices)
		require.NoError(t, err, name)
		overrides := p.Topics[1].Overrides
		assert.Equal(t, c.resumed, overrides[slices.IndexFunc(overrides, func(o Override) bool { return o.Name == "retention.ms" })].Temporary, name)
		assert.Equal(t, !c.resumed, strings.Contains(strings.Join(p.Notes, " "), "Set their retention.ms yourself"), name)
	}
}

func TestAnotherChrootThanTheBrokersIsNamed(t *testing.T) {
	v, err := config.New(map[string]string{"zookeeper.connect": "a:2181,b:2181/kafka/prod"})
	require.NoError(t, err)
	for connect, named := range map[string]bool{"c:2181/kafka/prod/": false, "a:2181": true, "a:2181/kafka": true} {
		reports, choices := reportsOf([]Replica{replica(0, 9, 9, 1, 0)})
		reports[0].Configs, choices.Chroot = brokerConfigs(v), ChrootOf(connect)
		p, err := NewPlan(reports, Tree{}, choices)
		require.NoError(t, err)
		assert.Equal(t, named, strings.Contains(strings.Join(p.Notes, " "), "/kafka/prod"), connect)
	}
}

func TestAGuessIsRefusedUntilTheOperatorChooses(t *testing.T) {
	type input struct {
		reports []Report
		tree    Tree
		Choices
	}
	backup := func(in *input, replicas ...int32) {
		in.tree[zkstate.TopicsPath], in.tree[zkstate.TopicPath("t")] = Znode{Children: []string{"t"}}, Znode{Data: topicZnode(idA, on(replicas...))}
	}
	later := time.Now().Add(time.Hour).UnixMilli()
	for _, c := range []struct {
		refusal       string
		cause, remedy func(*input)
	}{
		{"broker 3 has no report, but --brokers", func(in *input) { in.Brokers = append(in.Brokers, 3) }, func(in *input) { in.Lost = []int32{3} }},
		{"broker 4 has no report, but the assignment", func(in *input) { backup(in, 1, 2, 4) }, func(in *input) { in.Lost = []int32{4} }},
		{"two reports of broker 1", func(in *input) { in.reports[1].Broker = 1 }, nil},
		{"broker 2 belongs to cluster d", func(in *input) { in.reports[1].ClusterID = "d" }, nil},
		{"ZooKeeper has the topics of cluster d", func(in *input) {
			backup(in, 1, 2)
			in.tree[zkstate.ClusterIDPath] = Znode{Data: zkstate.EncodeClusterID("d")}
		}, func(in *input) { in.tree[zkstate.TopicsPath] = Znode{} }},
		{"brokers are registered", func(in *input) { in.tree[zkstate.BrokerIDsPath] = Znode{Children: []string{"1"}} }, nil},
		{"KRaft", func(in *input) { in.tree[zkstate.MigrationPath] = Znode{Data: zkstate.Migration{}.Encode()} },
			func(in *input) { in.tree[zkstate.MigrationPath] = Znode{} }},
		{"since broker 1 was scanned", func(in *input) { in.tree[zkstate.ControllerEpochPath] = Znode{Data: []byte("7"), ModifiedMs: later} },
			func(in *input) { in.reports[0].ScannedMs, in.reports[1].ScannedMs = later, later }},
		{"since broker 2 was scanned", func(in *input) {
			in.tree[zkstate.LogDirGenerationPath(2)] = Znode{Data: zkstate.EncodeLogDirGeneration(3), ModifiedMs: later}
		}, nil},
		{"the report of broker 1 may be outdated", func(in *input) { in.reports[1].StampedMs, in.reports[1].ScannedMs = later, later },
			func(in *input) { in.reports[0].ScannedMs = later - time.Minute.Milliseconds() }},
		{"deleted and created again", func(in *input) { in.reports[1].Replicas[0].TopicID = idB.String() },
			func(in *input) { in.TopicIDs = map[string]string{"t": idB.String()} }},
		{"different committed records", func(in *input) { in.reports[1].Replicas[0] = replica(0, 7, 7, 1, 0, 2, 4) },
			func(in *input) { in.Leaders = map[topicref.TopicPartition]int32{{Topic: "t"}: 2} }},
		{"these partitions of topic t: 1", func(in *input) { in.reports[0].Replicas = append(in.reports[0].Replicas, replica(2, 0, 0)) },
			func(in *input) { in.AllowEmpty = true }},
		{"these partitions of topic __consumer_offsets: 1", func(in *input) {
			in.Lost, in.reports[0].Replicas[0].Topic = []int32{3}, topicref.Offsets
			in.reports[0].Configs.InternalTopics = map[string]InternalTopic{topicref.Offsets: {Partitions: 2}}
		}, func(in *input) { in.AllowEmpty = true }},
		{"empty log directories: /mnt/b", func(in *input) { in.reports[0].EmptyDirs = []string{"/mnt/b"} }, func(in *input) { in.AllowEmpty = true }},
		{"without super.users", func(in *input) { in.reports[0].Configs = BrokerConfigs{Authorizer: true, AllowEveryone: true} },
			func(in *input) { in.KeepACLs = true }},
	} {
		in := &input{tree: Tree{}}
		in.reports, in.Choices = reportsOf([]Replica{replica(0, 9, 9, 1, 0)}, []Replica{replica(0, 9, 9, 1, 0)})
		c.cause(in)
		_, err := NewPlan(in.reports, in.tree, in.Choices)
		assert.ErrorContains(t, err, c.refusal)
		if c.remedy != nil {
			c.remedy(in)
			_, err = NewPlan(in.reports, in.tree, in.Choices)
			assert.NoError(t, err, c.refusal)
		}
	}
}

func TestCountersContinueAboveAllThatWereUsed(t *testing.T) {
	transactions := replica(0, 1, 1, 2, 0)
	transactions.Topic = transactionsTopic
	reports, choices := reportsOf([]Replica{replica(0, 9, 9, 7, 0), replica(1, 0, 0), transactions})
	r := &reports[0]
	r.Broker, r.Configs.GeneratedFrom, r.ProducerID, r.CoordinatorEpoch, r.Generation, choices.Brokers = 1003, 1001, 1<<60, 50_000, 12, []int32{1003}
	e := restore(t, map[string][]byte{
		zkstate.TopicPath("t"):             topicZnode(idA, on(1003), on(1003)),
		zkstate.PartitionStatePath("t", 1): zkstate.PartitionState{Leader: 1003, LeaderEpoch: 30_000, ISR: []int32{1003}}.Encode(),
	})
	e.recover(reports, choices)

	for path, used := range map[string]int32{
		zkstate.PartitionStatePath("t", 0): 7, zkstate.PartitionStatePath("t", 1): 30_000, zkstate.PartitionStatePath(transactionsTopic, 0): 50_000,
	} {
		state, err := zkstate.DecodePartitionState(e.get(path).Data)
		require.NoError(t, err)
		assert.Equal(t, used+epochMargin, state.LeaderEpoch, path)
	}
	block, err := e.zk.AllocateProducerIDs(t.Context(), 1)
	require.NoError(t, err)
	assert.Greater(t, block.First, r.ProducerID)
	sequence, err := e.zk.NextBrokerSequence(t.Context())
	require.NoError(t, err)
	assert.EqualValues(t, 4, sequence)
	generation, err := e.zk.LogDirGeneration(t.Context(), 1003)
	require.NoError(t, err)
	assert.EqualValues(t, 12, generation)
}

// Java's clients ignore metadata with a lower leader epoch than they have seen, until they restart.
func TestASecondRecoveryRaisesTheEpochsOfIdleAndEmptyLogs(t *testing.T) {
	written := replica(0, 9, 9, 4, 0, 10_005, 7)
	idle := replica(1, 9, 9, 4, 0)
	emptied := replica(2, 9, 9)
	emptied.Start = 9

	p := restore(t, nil).recover(reportsOf([]Replica{written, idle, emptied}))

	topic := p.Topics[slices.IndexFunc(p.Topics, func(t Topic) bool { return t.Name == "t" })]
	assert.EqualValues(t, 20_005, topic.Partitions[0].LeaderEpoch)
	assert.EqualValues(t, 20_004, topic.Partitions[1].LeaderEpoch, "the first recovery gave it 10,004")
	assert.EqualValues(t, 20_000, topic.Partitions[2].LeaderEpoch)
}

func TestABackupIsBroughtUpToTheLogs(t *testing.T) {
	again, compacted, tiered := replica(0, 3, 3, 0, 0), replica(0, 3, 3, 0, 0), replica(0, 3, 3, 0, 0)
	again.Topic, compacted.Topic, compacted.Compacted, tiered.Topic = "again", "compacted", true, "tiered"
	metadata := replica(0, 2, 2, 0, 0)
	metadata.Topic, metadata.Remote = remoteMetadataTopic, []RemotePartition{{"tiered", idA.String(), 0, 40, 0}, {"gone", idB.String(), 0, 1, 0}}
	reports, choices := reportsOf([]Replica{again, compacted, tiered, metadata}, []Replica{replica(0, 9, 9, 1, 0)}, []Replica{replica(0, 4, 4, 1, 0)})
	reports[0].Configs = BrokerConfigs{Authorizer: true, AllowEveryone: true, SuperUsers: true}
	short := zkstate.EntityConfig{"retention.ms": "5", "min.insync.replicas": "2"}.Encode()
	e := restore(t, map[string][]byte{
		zkstate.ClusterIDPath:  zkstate.EncodeClusterID("c"),
		zkstate.TopicPath("t"): topicZnode(idA, zkstate.ReplicaAssignment{Replicas: []int32{3, 2, 1}, Adding: []int32{3}, Removing: []int32{1}}),
		"/config/topics/t":     short, "/config/topics/again": short, zkstate.ReassignPartitionsPath: nil,
		zkstate.TopicPath("again"): topicZnode(idB, on(2), on(3)), zkstate.PartitionStatePath("again", 1): nil, zkstate.DeleteTopicPath("again"): nil,
	})
	p := e.recover(reports, choices)

	assert.Equal(t, topicZnode(idA, on(3, 2)), e.get(zkstate.TopicPath("t")).Data)
	assert.Equal(t, topicZnode(idA, on(1)), e.get(zkstate.TopicPath("again")).Data)
	for _, path := range []string{
		zkstate.ReassignPartitionsPath, zkstate.DeleteTopicPath("again"), zkstate.TopicPartitionPath("again", 1), zkstate.TopicPath("gone"),
	} {
		assert.ErrorIs(t, e.get(path).Err, zkstate.ErrNoNode, path)
	}
	paused := func(more ...string) zkstate.EntityConfig {
		c := zkstate.EntityConfig{"retention.ms": "-1", "retention.bytes": "-1", "unclean.leader.election.enable": "false"}
		for pair := range slices.Chunk(more, 2) {
			c[pair[0]] = pair[1]
		}
		return c
	}
	const never = "9223372036854775807"
	assert.Equal(t, paused("min.insync.replicas", "2"), e.configs("t"))
	assert.Equal(t, paused("cleanup.policy", "delete"), e.configs("again"))
	assert.Equal(t, paused("cleanup.policy", "compact", "min.compaction.lag.ms", never, "max.compaction.lag.ms", never), e.configs("compacted"))
	assert.Equal(t, paused("cleanup.policy", "delete", "remote.storage.enable", "true"), e.configs("tiered"))
	assert.EqualValues(t, 40+epochMargin, p.Topics[len(p.Topics)-1].Partitions[0].LeaderEpoch)
	acls, err := e.zk.ACLs(t.Context())
	require.NoError(t, err)
	assert.Len(t, acls, len(zkstate.ResourceTypes))
}

func TestAnInterruptedRunStopsBrokersAndIsContinued(t *testing.T) {
	var logs []Replica
	for i := range 300 {
		logs = append(logs, replica(int32(i%100), 9, 9, 1, 0))
		logs[i].Topic += strconv.Itoa(i / 100)
	}
	reports, choices := reportsOf(logs, logs)
	e := restore(t, nil)
	whole, err := e.plan(reports, choices)
	require.NoError(t, err)
	ctx, interrupt := context.WithCancel(t.Context())
	require.Error(t, whole.Apply(ctx, e.zk, func(string, int, int) { interrupt() }))
	_, err = e.zk.JoinCluster(t.Context(), "new")
	require.ErrorContains(t, err, "run it again")

	rest := e.recover(reports, choices)
	assert.Less(t, rest.Writes, whole.Writes)
	for i, topic := range whole.Topics {
		assert.Equal(t, topic.Partitions, rest.Topics[i].Partitions)
	}
	id, err := e.zk.JoinCluster(t.Context(), "new")
	require.NoError(t, err)
	assert.Equal(t, "c", id)
}

func TestAReportMayBeReformattedButNotChanged(t *testing.T) {
	reports, _ := reportsOf([]Replica{replica(0, 9, 9, 1, 0)})
	text := reports[0].Encode()
	var indented bytes.Buffer
	require.NoError(t, json.Indent(&indented, text, "", "\t"))
	read, err := decodeReport(indented.Bytes())
	require.NoError(t, err)
	assert.Equal(t, reports[0].Replicas, read.Replicas)

	for want, changed := range map[string][]byte{
		"checksum":              bytes.Replace(text, []byte(`"end":9`), []byte(`"end":8`), 1),
		"version 2":             bytes.Replace(text, []byte(`"version":1`), []byte(`"version":2`), 1),
		"not a complete report": text[:len(text)/2],
		"not a report":          []byte(`{"version":1}`),
		"is not a partition":    Report{Replicas: []Replica{{Topic: "../config"}}}.Encode(),
	} {
		_, err := decodeReport(changed)
		assert.ErrorContains(t, err, want)
	}
}

func TestABrokerWithoutAReportDoesNotAcceptTheRecoveredBackup(t *testing.T) {
	e := restore(t, map[string][]byte{zkstamp.Path(2): zkstamp.Stamp{Cluster: "c", Broker: 2, Count: 5}.Encode()})
	compare := func() error {
		onDisk := zkstamp.Copy{Stamp: zkstamp.Stamp{Cluster: "c", Broker: 2, Count: 9}, Needed: 3}
		_, err := onDisk.Compare(func(path string) ([]byte, error) { return e.get(path).Data, nil })
		return err
	}
	require.NoError(t, compare())
	e.recover(reportsOf([]Replica{replica(0, 9, 9, 1, 0)}))
	require.ErrorContains(t, compare(), "recovered without this broker")
}

func TestCopiesWhoseMirrorIsLostAreNamed(t *testing.T) {
	copied := replica(0, 10, 10, 0, 0)
	copied.Mirrored = true
	p := restore(t, nil).recover(reportsOf([]Replica{copied}))
	assert.Equal(t, []string{"t"}, p.EndedCopies)
	assert.Contains(t, strings.Join(p.Notes, "\n"), "stop following their source and accept writes: t.")
	assert.Empty(t, restore(t, map[string][]byte{mirrorstate.TopicPath("t"): nil}).recover(reportsOf([]Replica{copied})).EndedCopies)
}
