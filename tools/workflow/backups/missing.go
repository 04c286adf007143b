package backups

// This file says what a restore would lack, while the cluster can still supply it.

import (
	"maps"
	"slices"

	"barnabas/config/textfile"
	"barnabas/internal/storage/backupstore"
	"barnabas/tools/diagnose/health"
)

// lackingQueueParts describes what an operator must add to a backup. newest may be nil.
func lackingQueueParts(newest *backupstore.Point) (texts, commands []string) {
	if newest == nil {
		return nil, nil
	}
	for _, d := range newest.Missing() {
		if !d.Blocks() {
			continue
		}
		texts = append(texts, d.Text)
		if d.Fix != nil {
			commands = append(commands, health.Connection{Bootstrap: d.Fix.Source}.Command(d.Fix.Name, d.Fix.Flags, d.Fix.Operands...))
		}
	}
	return texts, commands
}

// missingNotes describes what no backup can have, or this one may be meant to lack.
func missingNotes(newest *backupstore.Point) (notes []string) {
	users := slices.DeleteFunc(slices.Sorted(maps.Keys(newest.Users)), func(name string) bool { return "User:"+name == newest.Account })
	switch {
	case newest.Users == nil:
		notes = append(notes, "The cluster's SCRAM users are unknown. A backup has no passwords, so keep those elsewhere.")
	case len(users) > 0:
		notes = append(notes, "A backup has no passwords. Keep those of these SCRAM users elsewhere, for 'barnabas user add' after a restore: "+
			textfile.List(users, ", ")+".")
	}
	for _, d := range newest.Missing() {
		if !d.Blocks() {
			notes = append(notes, d.Text+".")
		}
	}
	return notes
}
