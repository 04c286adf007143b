package manual

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/sharestate"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// shareSite is a cluster with share groups.
type shareSite struct {
	undeleteSite
	kafka *kgo.Client
}

func startShareSite(t *testing.T, brokers int, more map[string]string) shareSite {
	configs := map[string]string{
		"group.coordinator.rebalance.protocols": "classic,consumer,share", "share.coordinator.state.topic.num.partitions": "3",
		"group.share.heartbeat.interval.ms": "100", "group.share.min.heartbeat.interval.ms": "100", "group.share.record.lock.duration.ms": "60000",
		"group.share.delivery.count.limit": "10", "offsets.retention.check.interval.ms": "100", "replica.fetch.wait.max.ms": "50",
	}
	maps.Copy(configs, more)
	s := undeleteSiteOf(t, brokers, configs)
	return shareSite{s, s.plainClient()}
}

// startJobs has the topic jobs with the records a to e, of which the group workers has accepted a, b and d.
func startJobs(t *testing.T) shareSite {
	t.Parallel()
	s := startShareSite(t, 1, nil)
	s.create("jobs")
	s.fill(s.kafka, "jobs", "a", "b", "c", "d", "e")
	s.work("workers", "jobs", "abcde", "ce")
	return s
}

// create makes a topic that workers read from its start.
func (s shareSite) create(topic string) {
	cluster.CreateTopic(s.t, s.kafka, topic, 1, 1)
	s.setStart("workers", topic, 0)
}

func (s shareSite) setStart(group, topic string, offset int64) {
	req := kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}}}}
	cluster.Eventually(s.t, patience, func() bool {
		resp, err := req.RequestWith(lane.Patience(s.t), s.kafka)
		return err == nil && resp.ErrorCode == 0 && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
}

func (s shareSite) awaitStart(group string, offset int64) {
	s.t.Helper()
	req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}
	cluster.Eventually(s.t, patience, func(t *assert.CollectT) {
		resp, err := req.RequestWith(lane.Patience(s.t), s.kafka)
		require.NoError(t, err)
		got, _ := mirrorstate.StartOffsets(resp.Groups[0])
		assert.Equal(t, []mirrorstate.Offset{{Topic: "jobs", Offset: offset}}, got)
	})
}

func (s shareSite) member(group, topic string) *kgo.Client {
	return s.plainClient(kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
}

// take requires that a member gets just the wanted records, and accepts those that are not to be left.
func (s shareSite) take(member *kgo.Client, want, leave string) {
	s.t.Helper()
	got, ctx := map[string]bool{}, lane.Patience(s.t)
	for !got[want[len(want)-1:]] {
		for r := range member.PollFetches(ctx).RecordsAll() {
			if got[string(r.Value)] = true; strings.Contains(leave, string(r.Value)) {
				r.Ack(kgo.AckRelease)
			} else {
				r.Ack(kgo.AckAccept)
			}
		}
		require.NoError(s.t, ctx.Err(), "got %v instead of %s", got, want)
	}
	require.NoError(s.t, member.FlushAcks(ctx))
	require.Equal(s.t, want, strings.Join(slices.Sorted(maps.Keys(got)), ""))
}

func (s shareSite) work(group, topic, want, leave string) {
	s.t.Helper()
	member := s.member(group, topic)
	defer member.Close()
	s.take(member, want, leave)
}

// configureWorkers sets a config that every site accepts, and one that lowLimit does not.
func (s shareSite) configureWorkers() {
	require.NoError(s.t, cluster.ConnectZooKeeper(s.t, s.ZooKeeper).SetGroupConfig(lane.Patience(s.t), "workers",
		zkstate.EntityConfig{"share.isolation.level": "read_committed", "share.partition.max.record.locks": "4000"}))
}

var (
	lowLimit      = map[string]string{"group.share.max.partition.max.record.locks": "3000"}
	withoutShares = map[string]string{"group.coordinator.rebalance.protocols": "classic"}
)

func (s shareSite) storedConfigs(kind zkstate.EntityType, name string) zkstate.EntityConfig {
	r, err := cluster.ConnectZooKeeper(s.t, s.ZooKeeper).One(lane.Patience(s.t), zkstate.Get(zkstate.EntityPath(kind, name)))
	require.NoError(s.t, err)
	configs, err := zkstate.DecodeEntityConfig(r.Data)
	require.NoError(s.t, err)
	return configs
}

func (s shareSite) groupNames() []string {
	listed, err := s.admin.ListGroups(lane.Patience(s.t))
	require.NoError(s.t, err)
	return listed.Groups()
}

func (s shareSite) mirror(command string, source shareSite) string {
	file := fmt.Appendf(nil, "name: m\nsource:\n  bootstrap-server: %s\ntopics: ['.*']\n", source.Bootstrap())
	require.NoError(s.t, os.WriteFile(filepath.Join(s.dir, "m.yaml"), file, 0o600))
	return s.shell("barnabas mirror " + command + " m.yaml")
}

// stateRecords counts what was written to __share_group_state.
func (s shareSite) stateRecords() (n int64) {
	ends, err := s.admin.ListEndOffsets(lane.Patience(s.t), sharestate.Topic)
	require.NoError(s.t, err)
	require.NoError(s.t, ends.Error())
	for _, o := range ends[sharestate.Topic] {
		n += o.Offset
	}
	return n
}

func TestAShareGroupGoesThroughADrillAFailoverAndAFailback(t *testing.T) {
	east, west := startJobs(t), startShareSite(t, 2, lowLimit)
	east.configureWorkers()
	east.setStart("ahead", "jobs", 100)
	out := west.mirror("create", east)
	assert.Regexp(t, `(?s)Groups: ahead, workers.*not valid here.*record.locks=4000`, out)
	assert.NotContains(t, out, sharestate.Topic)
	west.awaitStart("workers", 2)
	west.awaitStart("ahead", 5)
	assert.Equal(t, zkstate.EntityConfig{"share.isolation.level": "read_committed"}, west.storedConfigs(zkstate.GroupEntity, "workers"))

	written := west.stateRecords()
	west.shell("barnabas mirror drill start m --yes")
	assert.Equal(t, written, west.stateRecords(), "a drill begins with a sync, which has nothing to change")
	west.fill(west.plainClient(), "jobs", "x")
	west.work("workers", "jobs", "cdex", "c") // the start offset stays
	west.setStart("tester", "jobs", 6)
	west.shell("barnabas mirror drill end m --yes")
	assert.Equal(t, []string{"ahead", "workers"}, west.groupNames())

	east.fill(east.kafka, "jobs", "f")
	west.awaitStart("ahead", 6)
	west.shell("barnabas mirror failover m --yes")
	west.fill(west.plainClient(), "jobs", "g")
	west.work("workers", "jobs", "cdefg", "cg")

	late := mirrorstate.PeerRequest{Commits: []mirrorstate.GroupOffsets{
		{Group: "workers", Share: &mirrorstate.Share{}, Offsets: []mirrorstate.Offset{{Topic: "jobs", Offset: 6, Expected: 1}}}}}
	coordinator := west.admin.FindGroupCoordinators(lane.Patience(t), "workers")["workers"].NodeID
	resp, _, err := extension.MirrorPeerSubject.Call(lane.Patience(t), west.kafka.Broker(int(coordinator)), late)
	require.NoError(t, err)
	assert.Equal(t, []int16{kerr.UnstableOffsetCommit.Code}, resp.Codes)

	// East accepts other records at the offsets of west's, and both have the same start offset.
	east.fill(east.kafka, "jobs", "y", "z")
	east.work("workers", "jobs", "cefyz", "c")
	east.mirror("failback --yes", west)
	east.shell("barnabas mirror promote m --yes --quiet-time 0s")
	east.fill(east.plainClient(), "jobs", "h")
	east.work("workers", "jobs", "cdefgh", "")
	east.work("ahead", "jobs", "gh", "")
}

func TestAPromotionWaitsOnlyForTheShareGroupsThatItCopies(t *testing.T) {
	east, west, plain := startJobs(t), startShareSite(t, 1, nil), startShareSite(t, 1, withoutShares)
	member := east.member("workers", "jobs")
	east.take(member, "ce", "")
	const promote, leftOut = "barnabas mirror promote m --yes --quiet-time 0s", "Warning: these share groups are left out.*: workers"
	assert.Regexp(t, leftOut, plain.mirror("create", east))
	assert.Regexp(t, leftOut, plain.shell(promote))
	assert.Empty(t, plain.groupNames())

	west.mirror("create", east)
	west.awaitStart("workers", 5)
	assert.Contains(t, west.fails(5, promote+" --dry-run"), `group "workers" has members at the source`)
	east.fill(east.kafka, "jobs", "f", "g")
	east.take(member, "fg", "g")
	member.Close()
	assert.NotContains(t, west.shell(promote), "share group")
	west.work("workers", "jobs", "g", "")
}

func TestAShareGroupIsRestored(t *testing.T) {
	east, west, plain, store := startJobs(t), startShareSite(t, 1, lowLimit), startShareSite(t, 1, withoutShares), t.TempDir()
	east.configureWorkers()
	east.setStart("ahead", "jobs", 100)
	assert.NotContains(t, east.shell("barnabas backup run --once "+store+"; barnabas backup list "+store), sharestate.Topic)
	restore := "barnabas backup restore --yes " + store

	assert.Regexp(t, "Warning: these share groups are left out.*: ahead, workers", plain.shell(restore))
	assert.Empty(t, plain.groupNames())

	cluster.CreateTopic(t, west.kafka, "other", 1, 1)
	west.commit("workers", "other", 0)
	assert.Contains(t, west.fails(1, restore), "group workers is a share group only")
	west.shell("barnabas group delete workers --yes")
	assert.Regexp(t, "(?s)1 topic, 2 groups.*did not get share.partition.max.record.locks=4000", west.shell(restore))
	assert.Equal(t, zkstate.EntityConfig{"share.isolation.level": "read_committed"}, west.storedConfigs(zkstate.GroupEntity, "workers"))
	west.awaitStart("ahead", 5)
	west.work("workers", "jobs", "cde", "")
	west.shell(restore)
	west.awaitStart("workers", 5)
	west.shell(restore + " --only groups")
	west.work("workers", "jobs", "cde", "")

	east.shell(restore + " --topic jobs --as earlier")
	east.work("workers", "earlier", "cde", "")
	east.work("workers", "jobs", "ce", "")
}

// awaitPurged waits until this many share partitions have a tombstone.
func (s shareSite) awaitPurged(n int) {
	reader, ctx, keys := s.plainClient(kgo.ConsumeTopics(sharestate.Topic)), lane.Patience(s.t), map[string]bool{}
	defer reader.Close()
	for len(keys) < n {
		for r := range reader.PollFetches(ctx).RecordsAll() {
			if r.Value == nil {
				keys[string(r.Key)] = true
			}
		}
		require.NoError(s.t, ctx.Err())
	}
	require.Len(s.t, keys, n)
}

func (s shareSite) start() {
	s.Brokers[0].Start(s.t)
	s.Brokers[0].WaitReady(s.t)
}

func TestAShareGroupKeepsItsStateWhileATopicCanBeUndeleted(t *testing.T) {
	s := startJobs(t)
	s.create("purged")
	s.create("later")
	member := s.member("workers", "jobs")
	s.take(member, "ce", "")
	s.shell("barnabas topic delete jobs later --yes; barnabas topic delete purged --purge --yes")
	s.awaitPurged(1) // so the kept topics were judged too
	s.shell("barnabas topic undelete jobs")
	s.fill(s.plainClient(), "jobs", "f", "g", "h")
	s.take(member, "fgh", "g")
	member.Close()

	s.shell("barnabas topic delete jobs --yes")
	s.awaitGone("jobs")
	s.Brokers[0].Stop(t)
	s.start()
	s.shell("barnabas topic purge later --yes")
	s.awaitPurged(2)
	member = s.member("workers", "renamed")
	s.shell("barnabas topic undelete jobs --as renamed || test $? = 6") // the stop may precede the notes of consumer groups
	s.take(member, "g", "")
}

// storeLeaderEpoch overwrites the leader epoch in a partition's state znode.
func (s shareSite) storeLeaderEpoch(path string, epoch int) {
	zk := cluster.ConnectZooKeeper(s.t, s.ZooKeeper)
	stored, err := zk.One(lane.Patience(s.t), zkstate.Get(path))
	require.NoError(s.t, err)
	state := regexp.MustCompile(`"leader_epoch":\d+`).ReplaceAll(stored.Data, fmt.Appendf(nil, `"leader_epoch":%d`, epoch))
	_, err = zk.One(lane.Patience(s.t), zkstate.Set(path, state, stored.Stat.Version))
	require.NoError(s.t, err)
}

func TestAShareGroupContinuesAfterARecovery(t *testing.T) {
	s := startJobs(t)
	b, configs := s.Brokers[0], s.storedConfigs(zkstate.TopicEntity, sharestate.Topic)
	rebuild := func(zookeeper string) string {
		b.Stop(t)
		s.ZooKeeper = zookeeper
		b.Set("zookeeper.connect", s.ZooKeeper)
		return s.shell("rm -f 1.json; barnabas recover scan --save 1.json --config " + filepath.Join(filepath.Dir(b.Dir), "server.properties") +
			"; barnabas recover zookeeper --brokers 1 1.json --yes")
	}
	leaderEpoch := func() int32 {
		topics, err := s.admin.ListTopics(lane.Patience(t), "jobs")
		require.NoError(t, err)
		return topics["jobs"].Partitions[0].LeaderEpoch
	}
	out := rebuild(zktest.Embedded(t).Addr())
	s.start()
	assert.Contains(t, out, "The configs of share groups")
	assert.NotRegexp(t, "barnabas topic .*"+sharestate.Topic, out, "no command turns its retention on")
	assert.Equal(t, configs, s.storedConfigs(zkstate.TopicEntity, sharestate.Topic))
	s.WaitWhole(t, sharestate.Topic, 3, 1)
	rebuild(s.ZooKeeper)
	s.start()
	s.work("workers", "jobs", "ce", "e")
	claimed := leaderEpoch()

	// The log of an idle partition lacks the last leader epochs, and the recovery of 1.2.0 goes by that log.
	rebuild(zktest.Embedded(t).Addr())
	s.storeLeaderEpoch("/brokers/topics/jobs/partitions/0/state", 10000)
	s.start()
	s.fill(s.plainClient(), "jobs", "f")
	require.Less(t, leaderEpoch(), claimed)
	s.work("workers", "jobs", "ef", "")
	s.awaitStart("workers", 6)
}
