package backup

import (
	"cmp"
	"context"
	"path"
	"slices"
	"time"

	"barnabas/internal/storage/backupstore"
)

// maxRefusals ends the work on a folder. It goes from old to new, so the remaining objects are locked too.
const maxRefusals = 16

func unlessRefusal(err error) error {
	if backupstore.IsRefusal(err) {
		return nil
	}
	return err
}

var sweptFolders = []string{backupstore.DataFolder, backupstore.PointsFolder, backupstore.StateFolder, backupstore.WritersFolder,
	backupstore.LocatorsFolder, backupstore.HoldsFolder}

// sweep deletes what crashes and refusals have left: unfinished uploads, objects that no state lists, and
// states, points, leases, locators and holds that no longer apply. A refusal is no error.
func (a *archive) sweep(ctx context.Context) error {
	refusals, err := a.deleteLeftovers(ctx)
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	first := a.state.Refusal == ""
	a.state.Refusal = ""
	if refusal := cmp.Or(refusals[backupstore.DataFolder], refusals[backupstore.PointsFolder], refusals[backupstore.StateFolder]); refusal != nil {
		if a.state.Refusal = refusal.Error(); first {
			a.logf("The store refuses deletions, as a locked bucket does. The backup goes on, and deletes what has expired when it may: %v", refusal)
		}
	}
	return nil
}

// deleteLeftovers returns the first refusalError of each folder.
func (a *archive) deleteLeftovers(ctx context.Context) (map[string]error, error) {
	before, leftovers, refusals := a.snapshot(), map[string][]backupstore.Entry{}, map[string]error{}
	for _, folder := range sweptFolders {
		entries, err := a.store.List(ctx, folder)
		if err != nil {
			return nil, err
		}
		if folder == backupstore.WritersFolder {
			slices.Reverse(entries)
		}
		leftovers[folder] = slices.DeleteFunc(entries, func(e backupstore.Entry) bool { return !a.isLeftover(&before, e) })
	}
	// So none of the entries belongs to a later writer.
	if err := a.confirm(ctx); err != nil {
		return nil, err
	}
	for _, folder := range sweptFolders {
		refused := 0
		for _, e := range leftovers[folder] {
			if err := a.store.Delete(ctx, e); backupstore.IsRefusal(err) {
				refused, refusals[folder] = refused+1, cmp.Or(refusals[folder], error(refusalError{err}))
			} else if err != nil {
				return nil, err
			}
			if refused == maxRefusals {
				break
			}
		}
	}
	return refusals, nil
}

// isLeftover leaves out what this writer may have begun since a state.
func (a *archive) isLeftover(s *backupstore.State, e backupstore.Entry) bool {
	var point backupstore.PointName
	folder, name := path.Split(e.Key)
	switch o, _ := backupstore.ParseName(name); {
	case folder == backupstore.WritersFolder:
		return backupstore.LeaseName(name).Valid() && a.supersedes(backupstore.LeaseName(name))
	case folder == backupstore.HoldsFolder:
		_, until, ok := backupstore.ParseHold(name)
		return ok && time.Now().After(until)
	case folder == backupstore.LocatorsFolder:
		// The next locator is made from the newest.
		return e.Key == backupstore.LocatorKey(o.Number) && (e.Unfinished || o.Number < a.located && !s.Objects.NeedLocator(o.Number))
	case folder == backupstore.DataFolder && o.Writer == a.writer && o.Number >= s.NextObject,
		folder == backupstore.StateFolder && o.Writer == a.writer && o.Number >= s.Generation:
		return false
	case folder == backupstore.PointsFolder && point.UnmarshalText([]byte(name)) == nil && len(s.Points) > 0:
		return point.Number < s.Points[0].Number || e.Unfinished && point.Number <= s.Points[len(s.Points)-1].Number
	}
	return folder != backupstore.PointsFolder && s.IsLeftover(e)
}
