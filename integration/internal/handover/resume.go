package handover

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

const resumedTopic = "plain-resumed"

// RunAfterKill kills a broker whose log has a resume point inside its active segment, with aborted
// transactions on both sides and an open one across it. The other broker must have every record and
// producer, and so must this tree after the other was killed too.
func RunAfterKill(t *testing.T, c Case) {
	s := &scenario{Case: c, t: t}
	s.Cluster = cluster.Start(t, zktest.Embedded(t).Addr(), 1, map[string]string{
		"inter.broker.protocol.version": c.Protocol, "log.flush.offset.checkpoint.interval.ms": "200",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.min.isr": "1", "transaction.state.log.replication.factor": "1",
	})
	s.b = s.Brokers[0]
	s.workload = newWorkload(t, s.Seeds())
	s.admin = kadm.NewClient(s.producer)
	cluster.CreateTopic(t, s.producer, resumedTopic, 1, 1)

	for round, next := range []cluster.Program{c.Program, cluster.Barnabas, cluster.Barnabas} {
		open := s.newClient(kgo.TransactionalID("open"), kgo.TransactionTimeout(5*patience))
		require.NoError(t, open.BeginTransaction())
		s.write(open, []string{resumedTopic}, "open", value)
		s.writeRound([]string{resumedTopic})
		s.writeBulk()
		if round != 1 || c.ResumePoints { // round 1 is the other broker's
			s.awaitResumePoint()
		}
		s.writeRound([]string{resumedTopic})
		s.killAndStart(next)

		// A broker that has lost a producer's state refuses its sequence, or leaves its transaction open.
		s.write(open, []string{resumedTopic}, "open", value)
		require.NoError(t, open.EndTransaction(lane.Patience(t), kgo.TryCommit))
		s.producers(0) // a consumer would stop before the transaction until its marker is written
		s.verify(resumedTopic, false)
	}
	s.b.Stop(t)
	s.checkTool(t, "log", "verify", s.b.Dir)
}

// writeBulk writes enough for the log to get a resume point.
func (s *scenario) writeBulk() {
	r := &kgo.Record{Topic: resumedTopic, Key: []byte("bulk"), Value: fmt.Appendf(nil, "%0900000d", s.step)}
	s.committed[resumedTopic] = append(s.committed[resumedTopic], r)
	cluster.Produce(s.t, s.producer, r)
}

func (s *scenario) awaitResumePoint() {
	end := s.lastOffset(resumedTopic) + 1
	cluster.Eventually(s.t, patience, func(try *assert.CollectT) {
		assert.FileExists(try, filepath.Join(s.dir(resumedTopic), fmt.Sprintf("%020d.snapshot", end)))
		checkpoint, err := os.ReadFile(filepath.Join(s.b.Dir, "recovery-point-offset-checkpoint"))
		require.NoError(try, err)
		assert.Contains(try, string(checkpoint), fmt.Sprintf("%s 0 %d\n", resumedTopic, end))
	}, "the log has a resume point at its end")
}

var alarm = regexp.MustCompile("Found damage|Rebuilding|Data loss|Recovering all of segment|[Cc]orrupt")

// killAndStart requires the same producers after the start, and no alarm.
func (s *scenario) killAndStart(next cluster.Program) {
	t := s.t
	before := s.producers(1)
	s.b.Kill(t)
	cluster.OpenRegistry(t, s.ZooKeeper).AwaitGone(t, s.b)
	logged := len(s.b.LogTail(1 << 30))
	s.b.Become(next)
	s.b.Start(t)
	s.b.WaitReady(t)
	require.Equal(t, before, s.producers(1))
	require.Empty(t, alarm.FindString(s.b.LogTail(1 << 30)[logged:]))
}

// producers returns the epoch, the last sequence and the open transaction of each producer, once so
// many transactions are open.
func (s *scenario) producers(transactions int) (states []string) {
	var partition kadm.TopicsSet
	partition.Add(resumedTopic, 0)
	cluster.Eventually(s.t, patience, func(try *assert.CollectT) {
		described, err := s.admin.DescribeProducers(s.t.Context(), partition)
		require.NoError(try, err)
		states = nil
		open := 0
		for _, p := range described.SortedProducers() {
			states = append(states, fmt.Sprint(p.ProducerID, p.ProducerEpoch, p.LastSequence, p.CurrentTxnStartOffset))
			if p.CurrentTxnStartOffset >= 0 {
				open++
			}
		}
		assert.Equal(try, transactions, open, "the markers of the other transactions are written")
	}, "the producers are described")
	return states
}
