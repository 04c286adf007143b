package unreferenced

import (
	"maps"
	"slices"

	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
)

// lastCopy is a directory in the quarantine of a replica that is in use.
type lastCopy struct {
	log  *commitlog.Log
	item extension.UnreferencedItem
}

// lastCopies leaves out the logs that are listed as a whole.
func (s LocalData) lastCopies() (found []lastCopy) {
	for _, l := range s.Logs.All() {
		if !s.Replicas.Hosts(l.TP()) {
			continue
		}
		sizes := l.LastCopies()
		for _, dir := range slices.Sorted(maps.Keys(sizes)) {
			item := extension.UnreferencedItem{Name: dir, Topic: l.TP().Topic, Partition: l.TP().Partition, Bytes: sizes[dir],
				InDoubt: true, InQuarantine: true, Reason: "truncated records that may exist nowhere else; 'barnabas log dump --records' reads them"}
			if id := l.TopicID(); !id.IsZero() {
				item.TopicID = id.String()
			}
			found = append(found, lastCopy{l, item})
		}
	}
	return found
}

func (c lastCopy) delete(approve func(extension.UnreferencedItem) error) error {
	if err := approve(c.item); err != nil {
		return err
	}
	return c.log.DeleteLastCopies(c.item.Name)
}
