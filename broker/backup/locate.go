package backup

import (
	"context"
	"maps"

	"barnabas/internal/storage/backupstore"
)

// locate stores the locators that the state's objects lack. It reads the objects' indexes, so it also
// covers what 1.1.0 has written.
func (a *archive) locate(ctx context.Context) error {
	s := a.snapshot()
	last := s.NextObject - s.NextObject%backupstore.Fanout
	if a.located >= last {
		return nil
	}
	l, err := a.store.NewestLocator(ctx)
	if err != nil {
		return err
	}
	maps.DeleteFunc(l.Logs, func(log backupstore.LogID, blocks []backupstore.Block) bool {
		_, found := a.needed[log]
		return len(blocks) == 0 || !found && blocks[len(blocks)-1].To <= a.sealed
	})
	for l.Number < last {
		l.Advance()
		for o, x := range a.store.Indexes(ctx, s.Objects.Between(l.Number-backupstore.Fanout, l.Number)) {
			if x.Err == nil {
				l.Add(o.Number, x.Extents)
			} else if !backupstore.IsLost(x.Err) {
				return x.Err
			}
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if l.Number == last || s.Objects.NeedLocator(l.Number) {
			// In a locked bucket, one that is there already stays.
			if err := a.store.Put(ctx, backupstore.LocatorKey(l.Number), l); unlessRefusal(err) != nil {
				return err
			}
		}
	}
	a.located = last
	return nil
}
