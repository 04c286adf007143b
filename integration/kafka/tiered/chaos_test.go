package tiered

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
)

const (
	// The topic "expiring" has this retention.bytes, which holds at least retainedRecords records.
	retentionBytes  = 5 * segmentBytes
	retainedRecords = retentionBytes / 550
)

// chaos kills leaders at requests to the store. The topics "kept" and "expiring" have three replicas
// and must lose nothing. The topic "diverging" has two, and its unclean elections must lose exactly
// the records that the new leader never had.
type chaos struct {
	*tieredCluster
	store                     *bucket
	random                    *rand.Rand
	kept, expiring, diverging *written
	producers                 map[*written]*kgo.Client
	// deletedBelow is the highest log start offset that "diverging" may have.
	deletedBelow int64
	// highestEnd is the highest log end offset that "diverging" ever had.
	highestEnd int64
}

func fromEnvironment(t *testing.T, name string, otherwise uint64) uint64 {
	if os.Getenv(name) == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(os.Getenv(name), 10, 64)
	require.NoError(t, err, name)
	return n
}

func TestKillsAndUncleanElectionsDuringUploadsAndDeletions(t *testing.T) {
	t.Parallel()
	faults, seed := fromEnvironment(t, "BARNABAS_TIERED_FAULTS", 8), fromEnvironment(t, "BARNABAS_CHAOS_SEED", rand.Uint64())
	t.Logf("BARNABAS_CHAOS_SEED=%d", seed)
	store := startBucket(t)
	c := &chaos{tieredCluster: start(t, 3, store.configs()), store: store, random: rand.New(rand.NewPCG(seed, 0))}
	safe := merged(tieredTopic, configs{"min.insync.replicas": "2"})
	c.create("kept", safe, 1, 2, 3)
	c.create("expiring", merged(safe, configs{"retention.bytes": fmt.Sprint(retentionBytes)}), 3, 2, 1)
	c.create("diverging", tieredTopic, 1, 2)
	c.kept, c.expiring, c.diverging = c.track("kept"), c.track("expiring"), c.track("diverging")
	c.producers = map[*written]*kgo.Client{c.kept: c.kept.producer(), c.expiring: c.expiring.producer(), c.diverging: c.diverging.producer()}
	c.kept.writeTransactions()
	c.expiring.write(c.producers[c.expiring], 6)

	store.misbehave(10, seed)
	for i := range faults {
		t.Logf("fault %d", i+1)
		operation := []operation{upload, deletion}[i%2]
		if i%4 < 2 {
			c.killLeader(operation)
		} else {
			c.electUncleanly(operation)
		}
		c.WaitWhole(t, metadataTopic, metadataPartitions, 3)
		for _, w := range []*written{c.kept, c.expiring} {
			c.awaitISR(w.topic, 3)
		}
		c.awaitISR("diverging", 2)
		c.check()
	}
	injected := store.heal()

	c.awaitTiered("kept", c.Brokers...)
	for _, replicas := range [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}} {
		c.elect("kept", replicas...)
		c.kept.verify(0)
		c.kept.verifyTimes()
	}
	uploads := len(c.segments("kept")) + len(c.segments("expiring")) + len(c.segments("diverging"))
	c.awaitObjects(store, "kept")
	c.awaitObjects(store, "expiring")
	c.expiring.verify(c.expiring.end() - retainedRecords)

	// Segments of abandoned epochs are deleted once the log start offset has passed them.
	c.diverging.send(c.producers[c.diverging], int(max(0, c.highestEnd-c.diverging.end()))+2*recordsPerSegment, false)()
	c.deleteRecords("diverging", c.diverging.end())
	assert.Empty(t, c.awaitObjects(store, "diverging"))
	for _, b := range c.Brokers {
		b.Stop(t)
		assert.Empty(t, history.Verify(b.Dir, "kept-0"))
		assert.Empty(t, history.Verify(b.Dir, "expiring-0"))
		c.revive(b)
	}
	for w := range c.producers {
		c.deleteTopic(w.topic)
	}
	cluster.Eventually(c.t, patience, func() error {
		left := append(store.keys(), store.server.Unfinished(t)...)
		return unless(len(left) == 0, "left over: %v", left)
	}, "emptying the bucket")
	t.Logf("%d faults, %d uploads begun, %d faults of the store, %d records kept", faults, uploads, injected, len(c.kept.records))
}

// killAt waits for a request of the operation that cause brings about, and kills the topic's leader:
// either while the request is held back, or up to 30 ms after it has gone on.
func (c *chaos) killAt(op operation, topic string, cause func()) *cluster.Broker {
	leader := c.Brokers[c.state(topic).Leader-1]
	arrived, release := c.store.holdNext(op, topic, c.random.IntN(op.requests))
	defer release()
	cause()
	select {
	case <-arrived:
	case <-time.After(patience):
		c.t.Fatalf("the store got no request for the %s of a segment of %s", op.name, topic)
	}
	if c.random.IntN(2) == 0 {
		release()
		time.Sleep(time.Duration(c.random.IntN(30_000)) * time.Microsecond)
	}
	c.kill(leader)
	return leader
}

// killLeader kills a leader while records are in flight. Every third broker returns with an empty disk.
func (c *chaos) killLeader(op operation) {
	w := c.kept
	if op == deletion {
		w = c.expiring
	}
	var acknowledged func()
	killed := c.killAt(op, w.topic, func() { acknowledged = w.send(c.producers[w], 4*recordsPerSegment, false) })
	acknowledged()
	w.write(c.producers[w], 1)
	if c.random.IntN(3) == 0 {
		require.NoError(c.t, os.RemoveAll(killed.Dir))
	}
	c.revive(killed)
}

// electUncleanly lets the leader of "diverging" go on alone, kills it, and elects the stale follower.
func (c *chaos) electUncleanly(op operation) {
	w := c.diverging
	w.write(c.producers[w], 2)
	shared, sharedEnd := len(w.records), w.end()
	follower := c.Brokers[2-c.state(w.topic).Leader]
	c.kill(follower)
	cause := func() { w.write(c.producers[w], 3) }
	if op == deletion {
		cause()
		cluster.Eventually(c.t, patience, func() error {
			return unless(c.offset(w.topic, latestTiered) >= sharedEnd, "offset %d is not tiered", sharedEnd)
		}, "tiering the shared records")
		// DeleteRecords may end before or after the follower's log does.
		c.deletedBelow = sharedEnd - 10 + c.random.Int64N(2*recordsPerSegment)
		cause = func() { c.deleteRecords(w.topic, c.deletedBelow) }
	}
	leader := c.killAt(op, w.topic, cause)
	c.highestEnd = max(c.highestEnd, w.end())
	c.revive(follower)
	c.requestElection(w.topic, kadm.ElectLiveReplica, int32(follower.ID))

	// The offsets from sharedEnd on are used again, and no earlier DeleteRecords applies to them.
	w.records, c.deletedBelow = w.records[:shared], min(c.deletedBelow, sharedEnd)
	c.producers[w].Close()
	c.producers[w] = w.producer()
	w.send(c.producers[w], 1+c.random.IntN(5*recordsPerSegment), false)()
	require.Equal(c.t, sharedEnd, w.records[shared].offset, "the first offset after the unclean election")
	c.revive(leader)
	if c.random.IntN(2) == 0 {
		c.elect(w.topic, int32(leader.ID), int32(follower.ID))
	}
}

// check reads what each topic must still have. Of "kept" it reads one random part.
func (c *chaos) check() {
	require.Zero(c.t, c.offset("kept", earliest))
	part := c.kept.records[c.random.IntN(len(c.kept.records)):]
	c.kept.expect(c.kept.consumer(kgo.NewOffset().At(part[0].offset)), part[:min(len(part), 3*recordsPerSegment)])
	c.expiring.verify(c.expiring.end() - retainedRecords)
	c.diverging.verify(c.deletedBelow)

	// After an unclean election, the log start offset must move past what the old leader deleted.
	if c.diverging.end() > 0 {
		cluster.Eventually(c.t, patience, func() error {
			start := c.offset("diverging", earliest)
			require.LessOrEqual(c.t, start, c.deletedBelow, "the log start offset")
			return kerr.ErrorForCode(c.fetch(fetchRequest(start, "diverging")).ErrorCode)
		}, "reading the start of diverging")
	}
}
