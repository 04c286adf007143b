package broker

import (
	"context"
	"fmt"
	"slices"

	"barnabas/broker/lifecycle/listeners/budget"
	"barnabas/broker/partition"
	"barnabas/broker/txn/producerids"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
	"barnabas/zkstate"
)

// ZooKeeperBehind returns a channel that is closed when ZooKeeper's data turns out to be older than
// the broker's logs. The caller then has to call Stop, which returns the reason.
func (b *Broker) ZooKeeperBehind() <-chan struct{} { return b.zkGuard.Failed() }

// mayBeAheadOfZooKeeper reports whether the stamp, or logs without one, show a sign of a lost or
// restored ZooKeeper. The logs' signs have harmless causes too, so they do not stop the broker.
func (b *Broker) mayBeAheadOfZooKeeper(recorded partition.Recorded) bool {
	if b.zkGuard.Start.Stamped || len(b.logs.All()) == 0 {
		return b.zkGuard.Start.Behind
	}
	return !recorded.HasTopics || slices.ContainsFunc(b.logs.DirsAtStart(), func(d commitlog.DirAtStart) bool {
		return d.State.Generation > recorded.Generation
	})
}

// skipUsedProducerIDs makes sure that no producer id of the logs is allocated again.
func (b *Broker) skipUsedProducerIDs(ctx context.Context) error {
	// A copy has the ids of its source, until its promotion resets them.
	own := slices.DeleteFunc(slices.Clone(b.logs.All()), func(l *commitlog.Log) bool { return b.mirrors.IsMirrored(l.TP().Topic) })
	if err := b.skipProducerIDs(ctx, producerids.InLogs(own), b.suspectsZooKeeper); err != nil || b.zkGuard.Start.Stamped {
		return err
	}
	// __transaction_state can take long to read, so it does not delay the start.
	b.background.Go(func() {
		ids := producerids.InTransactionState(b.ctx, b.logs.All(), record.Limits{MaxDecompressed: budget.MaxDecompressedBytes(b.values)})
		if err := b.skipProducerIDs(b.ctx, ids, false); err != nil && b.ctx.Err() == nil {
			b.log.WithError(err).Warn("Could not compare the producer ids of __transaction_state with ZooKeeper")
		}
	})
	return nil
}

func (b *Broker) skipProducerIDs(ctx context.Context, known []int64, suspect bool) error {
	return b.zk.RetryOnSessionLoss(ctx, "comparing the producer ids of the logs with ZooKeeper", func() error {
		first, err := b.producerIDs.SkipUsed(ctx, known, suspect)
		if err != nil {
			return fmt.Errorf("raising %s: %w", zkstate.ProducerIDBlockPath, err)
		}
		if first != 0 && b.zkGuard.Start.Behind {
			b.log.Infof("Producer ids continue at %d, because ZooKeeper may lack the last blocks", first)
		} else if first != 0 {
			b.log.Warnf("Producer ids continue at %d, because the logs may have ids that %s does not cover. "+
				"If ZooKeeper was emptied or restored from a backup, stop all brokers and run 'barnabas recover'", first, zkstate.ProducerIDBlockPath)
		}
		return nil
	})
}
