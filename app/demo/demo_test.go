package demo

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/app/localcluster"
)

func TestTheLaggingGroupCatchesUpAndNeverStops(t *testing.T) {
	var peak time.Duration
	for at := time.Duration(0); at < 2*time.Minute; at += time.Second {
		peak = max(peak, cyclicDelay(at))
		assert.Less(t, cyclicDelay(at+time.Second)-cyclicDelay(at), time.Second, at)
		assert.Positive(t, batchSize(at))
	}
	assert.InDelta(t, 22, peak.Seconds(), 2)
	assert.Zero(t, cyclicDelay(58*time.Second))
	assert.True(t, json.Valid(order(1, 0).Value))
}

func TestThePauseIsTheLongestGapOfAPartitionSinceTheCrash(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	var acks acknowledgements
	add := func(sent, acknowledged int64, to ...int32) {
		for _, partition := range to {
			acks.add(&kgo.Record{Partition: partition, Timestamp: at(sent)}, at(acknowledged))
		}
	}
	add(1, 1, 0, 1, 2)
	add(50, 50, 0, 1, 2) // this gap is before the crash
	add(53, 53, 0, 1)
	add(51, 54, 2) // sent before the crash had ended
	pause, resumed := acks.pause(at(51), at(52), at(60))
	assert.False(t, resumed)
	assert.Equal(t, 6*time.Second, pause)

	add(53, 61, 2)
	pause, resumed = acks.pause(at(51), at(52), at(99))
	assert.True(t, resumed)
	assert.Equal(t, 7*time.Second, pause)

	assert.Len(t, acks.recent(at(99)), 10)
	assert.Len(t, acks.recent(at(52).Add(checkedAge)), 3)
}

func TestUnreadRecordsAreNotCalledMissing(t *testing.T) {
	assert.Contains(t, readBackText(3, 5, nil), "The other 2 are not in the log.")
	assert.Contains(t, readBackText(3, 5, errors.New("timeout")), "Whether the others exist is unknown: timeout.")
}

func TestTheDemoUsesOnlyWhatItHasCreated(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	cluster, err := localcluster.Start(ctx, localcluster.Config{Brokers: 1, Topics: []localcluster.Topic{{Name: "own"}},
		Log: func(int) io.Writer { return io.Discard }})
	require.NoError(t, err)
	defer func() { assert.NoError(t, cluster.Close()) }()
	d := &Demo{brokers: cluster.Addrs()}
	client, err := d.connect("test", kgo.DefaultProduceTopic(Topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	start := func(dir string) error { // with a client that has cached no metadata, as in a new run
		fresh, err := d.connect("test")
		require.NoError(t, err)
		defer fresh.Close()
		return claim(ctx, kadm.NewClient(fresh), dir)
	}
	commit := func(topic string) {
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, 0, -1)
		require.NoError(t, admin.CommitAllOffsets(ctx, LaggingGroup, offsets))
	}

	commit("own")
	require.ErrorContains(t, start(dir), "a group demo-reports that the demo did not create")
	_, err = admin.DeleteGroup(ctx, LaggingGroup)
	require.NoError(t, err)
	require.NoError(t, start(dir))

	records := []*kgo.Record{order(1, 0), order(2, 0), order(3, 1)}
	require.NoError(t, client.ProduceSync(ctx, records...).FirstErr())
	replaced := writtenOf(records[1])
	replaced.value = "another record had this offset"
	found, err := d.readBack(ctx, []written{writtenOf(records[0]), replaced, writtenOf(records[2])})
	require.NoError(t, err)
	assert.Equal(t, 2, found)
	ended, cancel := context.WithCancel(ctx)
	cancel()
	_, err = d.readBack(ended, []written{replaced})
	assert.Error(t, err)

	commit(Topic)
	assert.NoError(t, start(dir), "a second run")
	assert.ErrorContains(t, start(t.TempDir()), "a topic demo-orders that the demo did not create")
	commit("own")
	assert.ErrorContains(t, start(dir), "a group demo-reports that the demo did not create")
}
