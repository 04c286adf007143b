package backupstore

// In a versioned bucket a deletion only hides an object behind a delete marker, even if it is locked.

import (
	"context"
	"slices"
	"strings"

	"barnabas/internal/host/objectstore"
)

// restoredFolders have what a restore reads. The points are last, so that none appears before its data.
var restoredFolders = []string{DataFolder, LocatorsFolder, PointsFolder}

// checkLock fails for a locked object that a restore may read. Its owner pays for it until the lock
// ends, and has locked it so that no mistaken retention or erasure takes it away.
func (s *Store) checkLock(ctx context.Context, key string) error {
	bucket, versioned := s.Objects.(objectstore.Versioned)
	if !versioned || !slices.ContainsFunc(restoredFolders, func(folder string) bool { return strings.HasPrefix(key, folder) }) {
		return nil
	}
	locked, err := bucket.IsLocked(ctx, s.prefix+key, "")
	if locked {
		return objectstore.ErrLocked
	}
	return err
}

// Hidden is an object that delete markers hide. Its key is relative to the store's prefix.
type Hidden = objectstore.Hidden

func (s *Store) hiddenIn(ctx context.Context, folder string) (all []Hidden, err error) {
	bucket, versioned := s.Objects.(objectstore.Versioned)
	if !versioned {
		return nil, nil
	}
	all, err = bucket.ListHidden(ctx, s.prefix+folder)
	for i := range all {
		all[i].Key = strings.TrimPrefix(all[i].Key, s.prefix)
	}
	return all, err
}

// HiddenPoints counts the restore points that delete markers hide, and reports whether the newest is
// locked. It is only a hint, so it returns 0 if the store does not list versions to this account.
func (s *Store) HiddenPoints(ctx context.Context) (count int, locked bool) {
	points, err := s.hiddenIn(ctx, PointsFolder)
	if err != nil || len(points) == 0 {
		return 0, false
	}
	newest := points[len(points)-1]
	locked, _ = s.Objects.(objectstore.Versioned).IsLocked(ctx, s.prefix+newest.Key, newest.Version)
	return len(points), locked
}

// HiddenObjects returns the hidden objects that restores need, and the newest state if it is hidden.
// Earlier states, leases and requests stay hidden, since the writer has finished with them.
func (s *Store) HiddenObjects(ctx context.Context) (all []Hidden, _ error) {
	for _, folder := range restoredFolders {
		found, err := s.hiddenIn(ctx, folder)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	states, err := s.hiddenIn(ctx, StateFolder)
	if err != nil || len(states) == 0 {
		return all, err
	}
	visible, err := s.lastName(ctx, StateFolder, func(string) bool { return true })
	if newest := states[len(states)-1]; newest.Key > StateFolder+visible {
		all = append(all, newest)
	}
	return all, err
}

// Reveal removes the delete markers of objects that HiddenObjects has returned. It may be repeated.
func (s *Store) Reveal(ctx context.Context, hidden []Hidden) error {
	for _, folder := range append(slices.Clone(restoredFolders), StateFolder) {
		inFolder := slices.DeleteFunc(slices.Clone(hidden), func(h Hidden) bool { return !strings.HasPrefix(h.Key, folder) })
		for _, err := range InOrder(ctx, slices.Values(inFolder), readsAhead, s.revealOne) {
			if err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

func (s *Store) revealOne(ctx context.Context, h Hidden) error {
	key := h.Key
	h.Key = s.prefix + key
	return s.retry(ctx, key, func() error { return s.Objects.(objectstore.Versioned).Reveal(ctx, h) })
}
