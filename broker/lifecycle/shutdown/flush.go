package shutdown

import (
	"context"

	"golang.org/x/sync/errgroup"

	"barnabas/internal/storage/commitlog"
)

// flushWorkers is half of a log directory's default limit on syncs. The broker still serves, and
// needs the other half.
const flushWorkers = 4

// FlushLogs flushes all logs and checkpoints them, unless ctx ends first. It runs beside the
// controlled shutdown, so that a kill or a power cut during that finds the records on disk, and
// closing the logs has little left to write.
func FlushLogs(ctx context.Context, logs *commitlog.Manager) {
	var running errgroup.Group
	running.SetLimit(flushWorkers)
	for _, l := range logs.All() {
		if ctx.Err() == nil && l.RecoveryPoint() < l.EndOffset() {
			running.Go(func() error {
				_ = l.Flush() // an error takes the directory offline, unless the log was deleted
				return nil
			})
		}
	}
	_ = running.Wait()
	if ctx.Err() == nil {
		logs.CheckpointRecoveryPoints()
		logs.CheckpointHighWatermarks()
	}
}
