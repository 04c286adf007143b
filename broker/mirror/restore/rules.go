package restore

// This file decides, without side effects, what a restore takes from a point.

import (
	"errors"
	"fmt"
	"maps"

	"barnabas/broker/mirror"
	"barnabas/internal/protocol/topiccopy"
	"barnabas/internal/storage/backupstore"
)

// pointPartition returns the point's partition that a log is restored from. topic is the point's topic of
// the log's name, or nil. sourceID is the topic id that the mirror stored when it created the log.
func pointPartition(topic *backupstore.Topic, sourceID string, partition int32) (backupstore.Partition, error) {
	// With another id, the records of one topic would be appended to those of another.
	if topic == nil || topic.ID != sourceID || int(partition) >= len(topic.Partitions) {
		return backupstore.Partition{}, errors.New("the restore point does not have this partition")
	}
	return topic.Partitions[partition], nil
}

// checkComplete returns nil if a partition is restored: its reading had no error, and its log ends
// exactly where the point does. A log that ends elsewhere must not be called equal to the point.
func checkComplete(readErr error, logEnd, pointEnd int64) error {
	switch {
	case readErr != nil:
		return readErr
	case logEnd != pointEnd:
		return fmt.Errorf("the backup's batches end at offset %d instead of %d; 'barnabas mirror failover' accepts that", logEnd, pointEnd)
	}
	return nil
}

// isCurrent reports whether a partition counts as not behind in time. A point does not advance, so one
// that waits for its turn does not fall behind. One that fails does, and so does one whose end in the
// point is still unknown (-1).
func isCurrent(logEnd, pointEnd int64, failing bool) bool {
	if logEnd == pointEnd {
		return true
	}
	return pointEnd >= 0 && !failing
}

// restoredNames returns a point's topics by the names under which they are restored. A renamed topic
// hides the point's topic of its new name, unless that is renamed too.
func restoredNames(topics []backupstore.Topic, renames map[string]string) map[string]*backupstore.Topic {
	byName := map[string]*backupstore.Topic{}
	for i := range topics {
		t := &topics[i]
		if name, renamed := renames[t.Name]; renamed {
			byName[name] = t
		} else if byName[t.Name] == nil {
			byName[t.Name] = t
		}
	}
	return byName
}

// restoredConfigs returns the configs with which a point's topic is created. Unless keepRetention is
// set, its retention is turned off, since that would delete the old records at its next check.
func restoredConfigs(t *backupstore.Topic, keepRetention bool) mirror.SourceConfigs {
	c := mirror.SourceConfigs{Values: map[string]string{}, Overrides: map[string]bool{}, Initial: map[string]string{}}
	maps.Copy(c.Values, t.Defaults)
	for key, value := range t.Configs {
		c.Values[key] = value
		c.Overrides[key] = true
		// A mirror never copies these, but a restored topic takes the place of the original.
		if topiccopy.Of(key).Mode == topiccopy.RestoreOnly {
			c.Initial[key] = value
		}
	}
	if keepRetention || !t.HasRetention() {
		return c
	}
	for _, key := range []string{"retention.ms", "retention.bytes"} {
		c.Values[key] = "-1"
		c.Overrides[key] = true
	}
	c.Initial[backupstore.PausedMark] = "false" // by it, doctor knows that retention was turned off
	return c
}
