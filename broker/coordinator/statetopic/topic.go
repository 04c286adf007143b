package statetopic

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/broker/partition"
	"barnabas/internal/protocol/refusal"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// Topic implements coordinator.Topic over the partitions of an internal topic that this broker leads.
type Topic struct {
	Config
	reader logReader
	lease  *leaderLease
}

// Config describes an internal topic and how its coordinator writes to it.
type Config struct {
	Name       string
	Replicas   *partition.Manager
	Sessions   Sessions
	Acks       int16
	Timeout    time.Duration
	LoadBuffer int64 // bytes read at once when a partition is loaded

	// Verify reports whether a transaction's first write must be verified with its coordinator. It
	// is nil if the topic takes no transactional writes.
	Verify func() bool

	// ISRIsSafe lets a load finish once the whole ISR has the records, even while the ISR is below
	// min.insync.replicas and they are not committed. Consumers that only fetch their offsets
	// should not wait for other replicas to return; a transaction's outcome must be committed.
	ISRIsSafe bool
}

// New returns the topic that c describes.
func New(c Config) *Topic {
	return &Topic{Config: c, reader: newLogReader(c.Replicas, c.Name, c.LoadBuffer), lease: newLeaderLease(c.Sessions)}
}

// produceVersion is a Produce version that carries record batches.
const produceVersion = 3

// Append implements coordinator.Topic.
func (t *Topic) Append(p int32, batch []byte, terms coordinator.Terms, done func(int64, error)) {
	acks := t.Acks
	if terms.LeaderOnly {
		acks = 1
	}
	t.Replicas.Produce(&partition.ProduceRequest{
		Acks: acks, Timeout: t.Timeout, Version: produceVersion, Origin: commitlog.Coordinator, RequireVerification: t.Verify != nil && t.Verify(),
		Partitions: []partition.ProducePartition{{Topic: t.Name, Partition: p, Records: batch, Verification: terms.Guard}},
		// A synced plain offset could outlast the unsynced records below it. Its group would then skip
		// the records that get those offsets after a power cut.
		SkipLoneSync: !terms.Transactional && !t.holdsTransactions(),
	}, func(r []partition.ProduceResult) { done(r[0].BaseOffset, t.explain(r[0].Err, len(batch))) })
}

// holdsTransactions reports whether this is the transaction coordinator's topic. A lone broker syncs
// all its writes. If a power cut took a decision, some markers might remain and others never come. If
// it took the addition of a partition, no marker would ever end the transaction there.
func (t *Topic) holdsTransactions() bool { return t.Name == Transactions }

// explain adds the size or config that matters to the error of an append. The result has the same
// error code.
func (t *Topic) explain(err error, batchBytes int) error {
	switch {
	case errors.Is(err, kerr.MessageTooLarge):
		return refusal.New(kerr.MessageTooLarge, "a batch of %d bytes is too large for max.message.bytes of topic %s", batchBytes, t.Name)
	case errors.Is(err, kerr.RecordListTooLarge):
		return refusal.New(kerr.RecordListTooLarge, "a batch of %d bytes is too large for segment.bytes of topic %s", batchBytes, t.Name)
	case errors.Is(err, kerr.NotEnoughReplicas), errors.Is(err, kerr.NotEnoughReplicasAfterAppend):
		return fmt.Errorf("the ISR is smaller than min.insync.replicas of topic %s: %w", t.Name, err)
	case errors.Is(err, kerr.RequestTimedOut):
		return fmt.Errorf("the ISR did not replicate a write to %s within %s: %w", t.Name, t.Timeout, err)
	}
	return err
}

// Read implements coordinator.Topic.
func (t *Topic) Read(ctx context.Context, p int32, each func(record.Entry)) error {
	log, err := t.reader.log(p)
	if err != nil {
		return err
	}
	if replica := t.Replicas.Partition(t.Name, p); replica != nil && t.holdsTransactions() {
		if err := replica.SyncIfLone(); err != nil {
			return err
		}
	}
	return t.reader.readAndAwaitReplication(ctx, log, func(end int64) bool { return t.isReplicatedUpTo(log, p, end) }, each)
}

func (t *Topic) isReplicatedUpTo(log *commitlog.Log, p int32, end int64) bool {
	if log.HighWatermark() >= end {
		return true
	}
	replica := t.Replicas.Partition(t.Name, p)
	return t.ISRIsSafe && replica != nil && replica.Held(end)
}

// Began implements coordinator.LeadershipChecker.
func (t *Topic) Began(p int32) { t.lease.began(p) }

// Ended implements coordinator.LeadershipChecker.
func (t *Topic) Ended(p int32) { t.lease.ended(p) }

// Leads implements coordinator.LeadershipChecker.
func (t *Topic) Leads(p int32) bool { return t.lease.valid(p) }

// Replaced reports, without blocking, whether the local replica is no longer the leader. The
// coordinator itself may be told much later, since the call that tells it waits for any append that
// hangs.
func (t *Topic) Replaced(p int32) bool {
	replica := t.Replicas.Partition(t.Name, p)
	return replica != nil && !replica.Leading()
}

// Confirm implements coordinator.LeadershipChecker. It waits until the followers in the ISR have
// fetched from this broker again. Any new leader would be one of them, so that proves that there is
// none.
func (t *Topic) Confirm(ctx context.Context, p int32) bool {
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, confirmWait)
	defer cancel()
	tick := time.NewTicker(confirmPoll)
	defer tick.Stop()
	for {
		if replica := t.Replicas.Partition(t.Name, p); replica == nil {
			return false
		} else if replica.LedAfter(start) {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
}

// Confirm waits up to confirmWait for the followers' next fetches, which come at least every
// replica.fetch.wait.max.ms (by default 500 ms).
const (
	confirmWait = 2 * time.Second
	confirmPoll = 5 * time.Millisecond
)
