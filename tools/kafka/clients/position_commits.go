package clients

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
	"barnabas/tools/kafka/cli"
)

// positionCommits is enable.auto.commit for the console consumer. Like the Java consumer, it commits
// the position in every assigned partition, so that the next run gets the records written in between.
type positionCommits struct {
	*positions
	client        *kgo.Client
	ready         chan struct{} // closed when client is set; the client may call back before that
	reset         string        // auto.offset.reset
	readCommitted bool
	lookupTimeout time.Duration

	committing sync.Mutex // keeps the commits in the order of their positions
	stop       context.CancelFunc
	periodic   sync.WaitGroup
	discarded  atomic.Bool
}

func newPositionCommits(props map[string]string, lookupTimeout time.Duration) *positionCommits {
	return &positionCommits{positions: newPositions(), ready: make(chan struct{}), reset: props["auto.offset.reset"],
		readCommitted: props["isolation.level"] == "read_committed", lookupTimeout: lookupTimeout}
}

// start begins the periodic commits.
func (c *positionCommits) start(client *kgo.Client, interval time.Duration) {
	const shortest = 100 * time.Millisecond
	c.client = client
	close(c.ready)
	ctx, stop := context.WithCancel(context.Background())
	c.stop = stop
	c.periodic.Go(func() {
		for wait.For(ctx, max(interval, shortest)); ctx.Err() == nil; wait.For(ctx, max(interval, shortest)) {
			_ = c.commit(ctx, client) // the next commit covers these positions
		}
	})
}

// discard leaves the group's offsets as they are from now on.
func (c *positionCommits) discard() { c.discarded.Store(true) }

// finish makes the last commit.
func (c *positionCommits) finish(cmd cli.Command) {
	c.stop()
	c.periodic.Wait()
	if err := c.commit(context.Background(), c.client); err != nil {
		cmd.Warn(fmt.Sprintf("Synchronous auto-commit of offsets failed, so records may be printed again: %s", cli.ErrorDescription(err)))
	}
	c.forget(func(topicPartition) bool { return true })
}

func (c *positionCommits) commit(ctx context.Context, client *kgo.Client) (failed error) {
	c.committing.Lock()
	defer c.committing.Unlock()
	offsets := c.uncommitted()
	if len(offsets) == 0 || c.discarded.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	client.CommitOffsetsSync(ctx, offsets, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		failed = commitError(resp, err)
	})
	if failed == nil {
		c.setCommitted(offsets)
	}
	return failed
}

// resolveStarts applies auto.offset.reset in the client's place, since the client does not tell where
// it has begun. A partition whose leader does not respond is left to the client, and has no position
// until its first record.
func (c *positionCommits) resolveStarts(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	const atStart = -2
	<-c.ready
	rangeOf := c.lookUpRanges(ctx, slices.Collect(maps.Keys(offsets)))
	for topic, partitions := range offsets {
		for id, offset := range partitions {
			at := offset.EpochOffset()
			committed := at.Offset
			start := startOf(committed, rangeOf(topic, id), c.reset == "earliest" || committed == atStart)
			switch {
			case start == committed, c.reset == "none" && committed != atStart:
			case start < 0:
				at.Offset = start
			default:
				at = kgo.EpochOffset{Epoch: -1, Offset: start}
				partitions[id] = kgo.NewOffset().At(start)
			}
			c.begin(topicPartition{topic, id}, at, committed)
		}
	}
	return offsets, nil
}

func (c *positionCommits) lookUpRanges(ctx context.Context, topics []string) func(topic string, id int32) logRange {
	ctx, cancel := context.WithTimeout(ctx, c.lookupTimeout)
	defer cancel()
	adm := kadm.NewClient(c.client)
	var starts, highWatermarks, stable kadm.ListedOffsets // a partition with an error is missing, or has it
	var lookups sync.WaitGroup
	if len(topics) > 0 { // no topic would mean all
		lookups.Go(func() { starts, _ = adm.ListStartOffsets(ctx, topics...) })
		lookups.Go(func() { highWatermarks, _ = adm.ListEndOffsets(ctx, topics...) })
		if c.readCommitted {
			lookups.Go(func() { stable, _ = adm.ListCommittedOffsets(ctx, topics...) })
		}
	}
	lookups.Wait()
	if !c.readCommitted {
		stable = highWatermarks
	}
	return func(topic string, id int32) logRange {
		in := func(listed kadm.ListedOffsets) int64 {
			if found, ok := listed.Lookup(topic, id); ok && found.Err == nil {
				return found.Offset
			}
			return -1
		}
		return logRange{start: in(starts), highWatermark: in(highWatermarks), end: in(stable)}
	}
}
