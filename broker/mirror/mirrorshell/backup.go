package mirrorshell

import (
	"context"

	"barnabas/broker/mirror"
	"barnabas/broker/mirror/restore"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
)

func (s *Service) openBackup(stored mirrorstate.Source) (*backupstore.Store, error) {
	plain, err := s.secrets.Decrypt(stored)
	if err != nil {
		return nil, err
	}
	return backupstore.Open(plain.Properties)
}

// readBackup reads the restore point that a mirror has as its source.
func (s *Service) readBackup(ctx context.Context, stored mirrorstate.Source) (*restore.Source, error) {
	store, err := s.openBackup(stored)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	return restore.ReadSource(ctx, store, *stored.Backup)
}

// backupSource reads the restore point once, so that groups get their offsets while the store is down.
func (c *cluster) backupSource() (_ mirror.Source, err error) {
	if c.backup == nil {
		ctx, cancel := context.WithTimeout(c.sourceCtx, probeTimeout)
		defer cancel()
		if c.backup, err = c.s.readBackup(ctx, c.stored); err != nil {
			return nil, err
		}
	}
	return c.backup, nil
}

// fromBackup is like fromCluster.
func (r *run) fromBackup() (drive func()) {
	copier := restore.NewCopier(restore.Config{
		Backup: *r.stored.Source.Backup, Appended: r.charge, Log: r.s.cfg.Log.WithField("mirror", r.name),
		Open: func() (*backupstore.Store, error) { return r.s.openBackup(r.stored.Source) },
	})
	r.copier = copier
	return func() { copier.Run(r.ctx) }
}
