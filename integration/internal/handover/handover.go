// Package handover gives a broker's log directory to Kafka or a release, which changes the segments
// without updating their list, and then takes it back. That must raise no alarm, and a segment that
// is really lost must still be repaired.
package handover

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

const patience = 2 * time.Minute

// Case describes the other broker.
type Case struct {
	Program  cluster.Program
	Protocol string // inter.broker.protocol.version
	Marker   string // the file that it deletes when it loads a log; empty if it maintains the list
	Killed   bool
	// ResumePoints is whether the other broker writes recovery points inside its active segment.
	ResumePoints bool
	// SkipPlainRetention saves the 30 s before an old Kafka's first retention check. Its cleaner
	// still applies retention to compacted topics.
	SkipPlainRetention bool
}

// Broker 1 is handed over. Broker 2 is this tree and never compacts. Broker 3 is the other broker,
// and compacts while broker 1 is down.
var assignments = map[string][]int32{
	"compacted-alone": {1}, "compacted-beside-less": {1, 2}, "compacted-beside-more": {1, 3}, "compacted-beside-both": {1, 2, 3},
	"compacted-trimmed-alone": {1}, "compacted-trimmed": {1, 2}, "compacted-expired-alone": {1}, "compacted-expired": {1, 2},
	"plain-trimmed-alone": {1}, "plain-trimmed": {1, 2}, "plain-expired-alone": {1}, "plain-expired": {1, 2},
	"compacted-truncated": {1, 2}, "plain-truncated": {1, 2},
	"compacted-lost-early": {1, 3}, "compacted-lost-early-beside-both": {1, 2, 3}, "plain-lost-early": {1, 3},
	"compacted-lost-late": {1, 3}, "plain-lost-late": {1, 3},
}

// topics returns the topics whose names match a pattern.
func topics(pattern string) (names []string) {
	matches := regexp.MustCompile(pattern).MatchString
	for name := range assignments {
		if matches(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

type scenario struct {
	Case
	*cluster.Cluster
	*workload
	t     *testing.T
	b     *cluster.Broker
	admin *kadm.Client
}

// Run runs the scenario on a new cluster.
func Run(t *testing.T, c Case) {
	s := start(t, c)
	s.fill()
	s.diverge()
	s.runOther()
	s.takeBack()
	s.restartWithout(topics("lost-late"))
}

func start(t *testing.T, c Case) *scenario {
	s := &scenario{Case: c, t: t}
	s.Cluster = cluster.Prepare(t, zktest.Embedded(t).Addr(), 3, map[string]string{
		"inter.broker.protocol.version": c.Protocol, "auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false",
		"log.cleaner.backoff.ms": "100", "log.cleaner.dedupe.buffer.size": "2000000", "log.cleaner.min.cleanable.ratio": "0.001",
		"log.cleaner.delete.retention.ms": "100", "log.retention.check.interval.ms": "200", "log.initial.task.delay.ms": "100",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.min.isr": "1",
		"replica.fetch.backoff.ms": "100", "replica.fetch.wait.max.ms": "100", "controlled.shutdown.retry.backoff.ms": "100",
	}, func(id int) map[string]string { return map[string]string{"log.cleaner.enable": fmt.Sprint(id != 2)} })
	s.b = s.Brokers[0]
	s.b.ExpectDamage() // restartWithout checks its log
	s.Brokers[2].Become(c.Program)
	cluster.StartAll(t, s.Brokers...)
	s.WaitTogether(t)
	s.workload = newWorkload(t, s.Seeds())
	s.admin = kadm.NewClient(s.producer)
	for name, replicas := range assignments {
		policy := "delete"
		if strings.HasPrefix(name, "compacted") {
			policy = "compact"
			if slices.Contains(topics("trimmed|expired"), name) {
				policy = "compact,delete"
			}
		}
		cluster.CreateTopicOn(t, s.producer, name, [][]int32{replicas}, "segment.bytes=2000", "cleanup.policy="+policy)
	}
	return s
}

// fill lets this tree compact and list the segments.
func (s *scenario) fill() {
	s.lead()
	s.writeRound(topics(""))
	s.awaitCompacted(s.b, topics("compacted"))
	s.awaitListed()
}

// diverge stops broker 1 with listed segments that the next leader lacks.
func (s *scenario) diverge() {
	t, peer, diverging := s.t, s.Brokers[1], topics("truncated")
	peer.Stop(t)
	for _, topic := range diverging {
		for i := range 20 {
			cluster.Produce(t, s.producer, newRecord(topic, fmt.Sprint("truncated-", i), i))
		}
	}
	s.awaitListed()
	s.b.Stop(t)
	peer.Start(t)
	peer.WaitReady(t)
	s.elect(kadm.ElectLiveReplica, diverging, peer)
	s.writeValues(diverging, 3)
}

// runOther lets the other broker truncate, compact, delete records and apply retention.
func (s *scenario) runOther() {
	t := s.t
	s.b.Become(s.Program)
	s.b.Start(t)
	s.b.WaitReady(t)
	s.lead()
	for _, topic := range topics("") {
		if s.Marker != "" {
			require.NoFileExists(t, filepath.Join(s.dir(topic), s.Marker))
		}
		require.Empty(t, segmentWith(t, s.dir(topic), "truncated-"))
	}
	s.writeRound(topics(""))
	s.awaitCompacted(s.b, topics("compacted"))

	var trimmed kadm.Offsets
	for _, topic := range topics("trimmed") {
		trimmed.AddOffset(topic, 0, 45, -1)
	}
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		deleted, err := s.admin.DeleteRecords(t.Context(), trimmed)
		require.NoError(try, err)
		require.NoError(try, deleted.Error())
	}, "records are deleted")
	s.setRetention("8000")
	shortened := topics("trimmed|expired")
	if s.SkipPlainRetention {
		shortened = topics("compacted-(trimmed|expired)")
	}
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		for _, topic := range shortened {
			assert.Positive(try, segmentsOf(try, s.dir(topic))[0].base, topic)
		}
	}, "the first segments are deleted")
	s.setRetention("-1")

	if s.Killed {
		s.b.Kill(t)
		cluster.OpenRegistry(t, s.ZooKeeper).AwaitGone(t, s.b)
	} else {
		s.b.Stop(t)
		s.checkTool(t, "log", "verify", s.b.Dir)
	}
}

// takeBack starts this tree again. Some segments are lost before that, while their list is void.
func (s *scenario) takeBack() {
	more := topics("beside-(more|both)")
	s.writeValues(more, 15)
	s.awaitCompacted(s.Brokers[2], more)
	s.b.Become(cluster.Barnabas)
	s.restartWithout(topics("lost-early"))
}

// restartWithout deletes a segment of some topics from the stopped broker 1, and runs it until they
// are repaired. It may report nothing about the other topics.
func (s *scenario) restartWithout(damaged []string) {
	t := s.t
	for _, topic := range damaged {
		removeSegment(t, segmentWith(t, s.dir(topic), lostKey))
	}
	logged := len(s.b.LogTail(1 << 30))
	s.b.Start(t)
	s.b.WaitReady(t)
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		for _, topic := range damaged {
			assert.NotEmpty(try, segmentWith(try, s.dir(topic), lostKey), topic)
		}
	}, "the lost segments are repaired")
	s.awaitListed()
	s.lead()
	for _, topic := range topics("") {
		s.verify(topic, slices.Contains(topics("trimmed|expired"), topic))
	}
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		s.checkTool(try, "log", "scrub", "--broker", "1", "--bootstrap-server", s.b.Addr)
		// A controller of Barnabas records the real loss of diverge. With Kafka's there is none to clear.
		for _, topic := range topics("truncated") {
			_ = exec.CommandContext(lane.Patience(t), cluster.Binary(t), "log", "clear-loss", "--topic", topic, "--yes", "--bootstrap-server", s.b.Addr).Run()
		}
		s.checkTool(try, "health", "--bootstrap-server", s.b.Addr)
	}, "the tools find nothing")
	s.b.Stop(t)
	s.checkTool(t, "log", "verify", s.b.Dir)

	for line := range strings.Lines(s.b.LogTail(1 << 30)[logged:]) {
		if !slices.ContainsFunc(damaged, func(topic string) bool { return strings.Contains(line, topic+"-0") }) {
			assert.NotRegexp(t, "Found damage|Rebuilding|were removed|Data loss", line)
		}
	}
}

func (s *scenario) dir(topic string) string { return filepath.Join(s.b.Dir, topic+"-0") }

// lead waits for full ISRs, and makes broker 1 the leader of all topics.
func (s *scenario) lead() {
	for topic, replicas := range assignments {
		s.WaitWhole(s.t, topic, 1, len(replicas))
	}
	s.elect(kadm.ElectPreferredReplica, topics(""), s.b)
}

func (s *scenario) elect(how kadm.ElectLeadersHow, names []string, leader *cluster.Broker) {
	var partitions kadm.TopicsSet
	for _, topic := range names {
		partitions.Add(topic, 0)
	}
	cluster.Eventually(s.t, patience, func(try *assert.CollectT) {
		_, err := s.admin.ElectLeaders(s.t.Context(), how, partitions)
		require.NoError(try, err)
		listed, err := s.admin.ListTopics(s.t.Context(), names...)
		require.NoError(try, err)
		for _, topic := range names {
			assert.EqualValues(try, leader.ID, listed[topic].Partitions[0].Leader, topic)
		}
	}, "leaders are elected")
}

func (s *scenario) setRetention(bytes string) {
	altered, err := s.admin.AlterTopicConfigs(lane.Patience(s.t), []kadm.AlterConfig{{Name: "retention.bytes", Value: &bytes}}, topics("expired")...)
	require.NoError(s.t, err)
	for _, topic := range altered {
		require.NoError(s.t, topic.Err)
	}
}

func (s *scenario) awaitCompacted(b *cluster.Broker, names []string) {
	cluster.Eventually(s.t, patience, func(try *assert.CollectT) {
		for _, topic := range names {
			checkCompacted(try, b.Dir, topic, s.lastOffset(topic))
		}
	}, "broker %d compacts", b.ID)
}

func (s *scenario) awaitListed() {
	cluster.Eventually(s.t, patience, func(try *assert.CollectT) {
		for _, topic := range topics("") {
			checkListed(try, s.dir(topic), slices.Contains(topics("expired"), topic))
		}
	}, "all sealed segments are listed, and their gaps are compared")
}

// checkTool expects a tool of this tree to exit with 0.
func (s *scenario) checkTool(t assert.TestingT, args ...string) {
	out, err := exec.CommandContext(lane.Patience(s.t), cluster.Binary(s.t), args...).CombinedOutput()
	assert.NoError(t, err, "barnabas %s: %s", strings.Join(args, " "), out)
}
