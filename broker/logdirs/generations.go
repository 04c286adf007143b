package logdirs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/partition"
	"barnabas/internal/base/wait"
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

// Generations keeps the generation of one broker's log directories in ZooKeeper.
type Generations struct {
	zk       *zkstate.Client
	brokerID int32
	log      *logrus.Entry
	wanted   chan struct{} // signals Run to begin a new generation
}

// GenerationStore is the part of *partition.Manager that keeps the generation in the directories.
type GenerationStore interface {
	LoadDoubts(partition.Recorded)
	NextGeneration() (generation int64, stored bool)
}

// NewGenerations returns the Generations of a broker.
func NewGenerations(zk *zkstate.Client, brokerID int32, log *logrus.Entry) *Generations {
	return &Generations{zk: zk, brokerID: brokerID, log: log, wanted: make(chan struct{}, 1)}
}

// Recorded returns what ZooKeeper has recorded of the log directories.
func (g *Generations) Recorded(ctx context.Context) (recorded partition.Recorded, err error) {
	err = g.zk.RetryOnSessionLoss(ctx, "reading the generation of the log directories", func() (err error) {
		if recorded.Generation, err = g.zk.LogDirGeneration(ctx, g.brokerID); err != nil {
			return err
		}
		topics, err := g.zk.One(ctx, zkstate.Exists(zkstate.TopicsPath))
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

// BeginAtStartup begins a generation at startup, so that earlier copies of a log
// directory are recognized as outdated.
func (g *Generations) BeginAtStartup(ctx context.Context, store GenerationStore) error {
	recorded, err := g.Recorded(ctx)
	if err != nil {
		return err
	}
	store.LoadDoubts(recorded)
	err = g.zk.RetryOnSessionLoss(ctx, "recording the generation of the log directories", func() error { return g.begin(ctx, store) })
	if err != nil {
		return fmt.Errorf("writing %s: %w", zkstate.LogDirGenerationPath(g.brokerID), err)
	}
	return nil
}

func (g *Generations) begin(ctx context.Context, store GenerationStore) error {
	generation, stored := store.NextGeneration()
	if !stored {
		return nil // every log directory is offline
	}
	return g.zk.SetLogDirGeneration(ctx, g.brokerID, generation)
}

// Request asks Run for a new generation. It does not block.
func (g *Generations) Request() {
	wait.Signal(g.wanted)
}

// Run starts a new generation of the log directories after each Request, until ctx ends.
func (g *Generations) Run(ctx context.Context, store GenerationStore) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.wanted:
		}
		pause := generationPause
		if err := g.begin(ctx, store); err != nil && ctx.Err() == nil {
			g.log.WithError(err).Warn("Could not record the generation of the log directories in ZooKeeper; retrying")
			g.Request()
			pause = reportAgainAfter
		}
		wait.For(ctx, pause)
	}
}

// BeginAtShutdown begins a generation at shutdown, so that copies taken while the broker
// ran are recognized as outdated. Call it only while the broker is registered: otherwise another
// process may be using its id.
func (g *Generations) BeginAtShutdown(ctx context.Context, store GenerationStore) {
	ctx, cancel := context.WithTimeout(ctx, shutdownGenerationTimeout)
	defer cancel()
	if err := g.begin(ctx, store); err != nil {
		g.log.WithError(err).Warn("Could not record the generation of the log directories in ZooKeeper")
	}
}
