package startcheck

import (
	"context"
	"errors"

	"github.com/sirupsen/logrus"

	"barnabas/zkstate"
)

// RefuseKRaft fails the startup, before anything is written, if a KRaft controller manages the
// cluster. It also makes this session's ZooKeeper writes fail if one takes over later.
func RefuseKRaft(ctx context.Context, zk *zkstate.Client, log *logrus.Entry) error {
	zk.FenceKRaft()
	return zk.RetryOnSessionLoss(ctx, "checking for a KRaft controller", func() error {
		if err := zk.CheckNotKRaft(ctx); err != nil {
			return err
		}
		migration, err := zk.One(ctx, zkstate.Get(zkstate.MigrationPath))
		switch {
		case errors.Is(err, zkstate.ErrNoNode):
		case err != nil:
			return err
		case len(migration.Data) == 0:
			log.Warnf("%s in ZooKeeper is empty, as zookeeper-security-migration leaves it; delete it with zookeeper-shell before "+
				"a migration to KRaft, which would otherwise hang", zkstate.MigrationPath)
		default:
			log.Warnf("%s in ZooKeeper is left from a reverted migration to KRaft; delete it before the next one, which "+
				"would otherwise skip copying the metadata", zkstate.MigrationPath)
		}
		return nil
	})
}
