package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/broker/internal/wait"
	"barnabas/broker/partition"
	"barnabas/zkstate"
)

// The generation is a counter that the broker stores in its log directories and in ZooKeeper. The
// next start compares the two, to recognize a directory that was restored from an older copy: see
// partition/logdir_generation.go.

const (
	// minimum interval, so that many ISR changes share one generation
	generationPause           = 100 * time.Millisecond
	shutdownGenerationTimeout = 2 * time.Second // how long a shutdown waits for ZooKeeper
)

func (b *Broker) recordedLogDirGeneration(ctx context.Context) (recorded partition.Recorded, err error) {
	err = b.zk.RetryOnSessionLoss(ctx, "reading the generation of the log directories", func() (err error) {
		if recorded.Generation, err = b.zk.LogDirGeneration(ctx, b.brokerID); err != nil {
			return err
		}
		topics, err := b.zk.One(ctx, zkstate.Exists(zkstate.TopicsPath))
		recorded.HasTopics = topics.Stat.NumChildren > 0
		if errors.Is(err, zkstate.ErrNoNode) {
			return nil
		}
		return err
	})
	if err != nil {
		return recorded, fmt.Errorf("reading the generation of the log directories: %w", err)
	}
	return recorded, nil
}

// beginStartupDirGeneration begins a generation at startup, so that earlier copies of a log
// directory are recognized as outdated.
func (b *Broker) beginStartupDirGeneration(ctx context.Context) error {
	recorded, err := b.recordedLogDirGeneration(ctx)
	if err != nil {
		return err
	}
	b.replicas.LoadDoubts(recorded)
	err = b.zk.RetryOnSessionLoss(ctx, "recording the generation of the log directories", func() error { return b.beginLogDirGeneration(ctx) })
	if err != nil {
		return fmt.Errorf("writing %s: %w", zkstate.LogDirGenerationPath(b.brokerID), err)
	}
	return nil
}

func (b *Broker) beginLogDirGeneration(ctx context.Context) error {
	generation, stored := b.replicas.NextGeneration()
	if !stored {
		return nil // every log directory is offline
	}
	return b.zk.SetLogDirGeneration(ctx, b.brokerID, generation)
}

// requestLogDirGeneration asks runLogDirGenerations for a new generation. It does not block.
func (b *Broker) requestLogDirGeneration() {
	select {
	case b.generationWanted <- struct{}{}:
	default:
	}
}

// runLogDirGenerations starts a new generation of the log directories each time generationWanted is
// signalled, until the broker stops.
func (b *Broker) runLogDirGenerations() {
	for {
		select {
		case <-b.ctx.Done():
			return
		case <-b.generationWanted:
		}
		pause := generationPause
		if err := b.beginLogDirGeneration(b.ctx); err != nil && b.ctx.Err() == nil {
			b.log.WithError(err).Warn("Could not record the generation of the log directories in ZooKeeper; retrying")
			b.requestLogDirGeneration()
			pause = reportAgainAfter
		}
		wait.For(b.ctx, pause)
	}
}

// beginShutdownDirGeneration begins a generation at shutdown, so that copies taken while the broker
// ran are recognized as outdated.
func (b *Broker) beginShutdownDirGeneration(ctx context.Context) {
	if b.epoch.Load() == noBrokerEpoch {
		return // this broker is not registered, so another process may be using its id
	}
	ctx, cancel := context.WithTimeout(ctx, shutdownGenerationTimeout)
	defer cancel()
	if err := b.beginLogDirGeneration(ctx); err != nil {
		b.log.WithError(err).Warn("Could not record the generation of the log directories in ZooKeeper")
	}
}
