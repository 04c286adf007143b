package tiered

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/integration/s3"
	"barnabas/zkstate"
)

// The objects are compressed and encrypted. The new replica must take the leader epochs and the
// producer state of the remote records from the store, and serve everything as the leader.
func TestAReplacedBrokerStartsFromTheRemoteTier(t *testing.T) {
	t.Parallel()
	const topic = "replaced"
	store := startBucket(t)
	c := start(t, 3, store.configs(), compressedAndEncrypted(t))
	c.create(topic, tieredTopic, 1, 2, 3)
	w := c.track(topic)
	w.write(w.producer(), 2)
	c.elect(topic, 2, 3, 1)
	w.writeTransactions()
	c.elect(topic, 1, 2, 3)
	w.write(w.producer(), 3)
	localStart := c.awaitTiered(topic, c.Brokers...)
	producers := c.producers(topic)
	require.Len(t, producers, 5)

	// With this retention the new replica keeps whatever it copies.
	c.alter(topic, "local.retention.bytes", "-2")
	replaced := c.Brokers[2]
	c.replace(replaced)
	c.awaitISR(topic, 3)
	assert.Equal(t, []int64{localStart}, localSegments(replaced, topic))
	cluster.Eventually(c.t, patience, func() error {
		want, got := epochsWithRecords(c.Brokers[0], topic, w.end()), epochsWithRecords(replaced, topic, w.end())
		return unless(len(want) == 3 && slices.Equal(want, got), "the leader has %q, and the new replica %q", want, got)
	}, "the leader epochs")

	c.elect(topic, 3, 1, 2)
	assert.Equal(t, producers, c.producers(topic))
	assert.Zero(t, c.offset(topic, earliest))
	w.write(w.producer(), 2)
	w.verify(0)
	w.verifyTimes()

	c.kill(replaced)
	c.revive(replaced)
	c.elect(topic, 3, 1, 2)
	w.verify(0)
}

// producers returns the epoch and last sequence number of each producer that the leader knows.
func (c *tieredCluster) producers(topic string) map[int64]string {
	found := map[int64]string{}
	c.retryRequests("DescribeProducers", func(ctx context.Context) error {
		described, err := c.admin.DescribeProducers(ctx, kadm.TopicsSet{topic: {0: {}}})
		partition, ok := described[topic].Partitions[0]
		for id, p := range partition.ActiveProducers {
			found[id] = fmt.Sprint(p.ProducerEpoch, p.LastSequence)
		}
		return errors.Join(err, partition.Err, unless(ok, "the partition is missing"))
	})
	return found
}

// epochsWithRecords returns the entries of a replica's leader epoch checkpoint that start below end.
func epochsWithRecords(b *cluster.Broker, topic string, end int64) (entries []string) {
	text, _ := os.ReadFile(filepath.Join(b.Dir, topic+"-0", "leader-epoch-checkpoint"))
	for line := range strings.Lines(string(text)) {
		var epoch, offset int64
		if _, err := fmt.Sscan(line, &epoch, &offset); err == nil && offset < end {
			entries = append(entries, line)
		}
	}
	return entries
}

func TestAnOutageOfTheStoreStopsOnlyRemoteReads(t *testing.T) {
	t.Parallel()
	const topic, plain = "outage", "plain"
	store := startBucket(t)
	c := start(t, 1, store.configs())
	c.create(topic, tieredTopic, 1)
	c.create(plain, configs{}, 1)
	w, other := c.track(topic), c.track(plain)
	producer := w.producer()
	w.write(producer, 4)
	other.write(other.producer(), 1)
	localStart := c.awaitTiered(topic, c.Brokers...)

	store.always(s3.Hang)
	waiting := w.consumer(kgo.NewOffset().At(0))
	serviceGoesOn := func() {
		tail := w.end()
		w.write(producer, 3)
		w.verify(tail)
		resp, err := request[*kmsg.FetchResponse](c, topic, fetchRequest(0, topic, plain))
		require.NoError(t, err)
		remote, local := resp.Topics[0].Partitions[0], resp.Topics[1].Partitions[0]
		assert.Empty(t, remote.RecordBatches)
		assert.True(t, remote.ErrorCode == 0 || kerr.IsRetriable(kerr.ErrorForCode(remote.ErrorCode)), "error code %d", remote.ErrorCode)
		assert.NotEmpty(t, local.RecordBatches, "the local partition of the same fetch")
		assert.Zero(t, c.offset(topic, earliest))
		assert.Equal(t, localStart, localSegments(c.Brokers[0], topic)[0], "the first local segment")
	}
	serviceGoesOn()
	store.always(s3.Throttle)
	serviceGoesOn()

	// The broker also starts without the store.
	c.kill(c.Brokers[0])
	c.revive(c.Brokers[0])
	serviceGoesOn()
	c.retryRequests("health reports the outage", func(ctx context.Context) error {
		out, err := c.command(ctx, "health")
		return unless(err != nil && strings.Contains(strings.ToLower(out), "remote"), "%v: %s", err, out)
	})

	store.heal()
	w.expect(waiting, w.records)
	assert.Greater(t, c.awaitTiered(topic, c.Brokers...), localStart)
	c.awaitObjects(store, topic)
	w.verify(0)
	c.retryRequests("health reports no problem", func(ctx context.Context) error {
		out, err := c.command(ctx, "health")
		return unless(err == nil, "%v: %s", err, out)
	})
}

func (c *tieredCluster) command(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, cluster.Binary(c.t), append(args, "--bootstrap-server", c.Bootstrap())...)
	lane.Bind(cmd)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestDeletionsRemoveTheirObjectsAndNoOthers(t *testing.T) {
	t.Parallel()
	const topic, doomed = "shrinking", "doomed"
	store := startBucket(t)
	c := start(t, 2, store.configs())
	c.create(topic, tieredTopic, 1, 2)
	c.create(doomed, tieredTopic, 2)
	w, gone := c.track(topic), c.track(doomed)
	w.clock -= 2 * 3600e3 // their retention counts from their arrival, also in remote segments
	w.write(w.producer(), 14)
	gone.write(gone.producer(), 3)
	c.awaitTiered(topic, c.Brokers...)
	c.awaitTiered(doomed, c.Brokers[1])
	all := c.awaitObjects(store, topic)

	// Another cluster could own these: one has another prefix, and one another topic id.
	foreign := []string{
		"other/" + all[0].name() + ".log",
		keyPrefix + doomed + "-AAAAAAAAQAGAAAAAAAAAAQ/0/" + filepath.Base(all[0].name()) + ".log",
	}
	for _, key := range foreign {
		store.server.Put(t, key, []byte("foreign"))
	}

	// DeleteRecords ends inside a remote segment, which must stay.
	start := all[2].Start + 5
	c.deleteRecords(topic, start)
	assert.Equal(t, all[2:], c.awaitObjects(store, topic))
	assert.Equal(t, kerr.OffsetOutOfRange.Code, c.fetch(fetchRequest(start-1, topic)).ErrorCode)
	c.elect(topic, 2, 1)
	assert.Equal(t, start, c.offset(topic, earliest))
	assert.Equal(t, start, c.offset(topic, 0), "the first offset from 1970 on")
	w.verify(start)

	// The last four remote segments and the active one fit exactly.
	kept := all[len(all)-4:]
	active, err := os.Stat(filepath.Join(c.Brokers[1].Dir, topic+"-0", fmt.Sprintf("%020d.log", kept[3].End+1)))
	require.NoError(t, err)
	c.alter(topic, "retention.bytes", fmt.Sprint(active.Size()+int64(kept[0].Size+kept[1].Size+kept[2].Size+kept[3].Size)))
	c.awaitStart(topic, kept[0].Start)
	assert.Equal(t, kept, c.awaitObjects(store, topic))
	w.verify(kept[0].Start)

	// retention.ms also rolls and expires the active segment.
	c.alter(topic, "retention.ms", "1000")
	c.awaitStart(topic, w.end())
	assert.Empty(t, c.awaitObjects(store, topic))

	// The topic is deleted while its only replica is offline.
	c.Brokers[1].Stop(t)
	_, err = c.zk.One(lane.Patience(t), zkstate.Create(zkstate.DeleteTopicPath(doomed), nil))
	require.NoError(t, err)
	c.revive(c.Brokers[1])
	cluster.Eventually(c.t, patience, func() error {
		left := without(store.keys(), foreign)
		return unless(len(left) == 0, "left over: %v", left)
	}, "the objects of the deleted topic")
	assert.ElementsMatch(t, foreign, store.keys())
}

func (c *tieredCluster) awaitStart(topic string, want int64) {
	c.t.Helper()
	cluster.Eventually(c.t, patience, func() error {
		start := c.offset(topic, earliest)
		require.LessOrEqual(c.t, start, want, "the log start offset")
		return unless(start == want, "the log starts at %d instead of %d", start, want)
	}, "retention of "+topic)
}
