package restore

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/broker/mirror"
	"barnabas/internal/storage/backupstore"
)

func TestWhichPartitionOfAPointALogGets(t *testing.T) {
	topic := &backupstore.Topic{ID: "id", Partitions: []backupstore.Partition{{End: 5}, {End: 7}}}
	for name, c := range map[string]struct {
		topic     *backupstore.Topic
		sourceID  string
		partition int32
		wantEnd   int64 // 0 for none
	}{
		"the last partition":  {topic: topic, sourceID: "id", partition: 1, wantEnd: 7},
		"one that was added":  {topic: topic, sourceID: "id", partition: 2},
		"of another topic id": {topic: topic, sourceID: "earlier"},
		"the point lacks it":  {sourceID: "id"},
	} {
		p, err := pointPartition(c.topic, c.sourceID, c.partition)
		assert.Equal(t, c.wantEnd, p.End, name)
		assert.Equal(t, c.wantEnd == 0, err != nil, name)
	}
}

func TestAPartitionIsRestoredOnlyIfItEndsWhereThePointDoes(t *testing.T) {
	assert.NoError(t, checkComplete(nil, 7, 7))
	assert.ErrorContains(t, checkComplete(nil, 6, 7), "end at offset 6 instead of 7")
	assert.ErrorContains(t, checkComplete(nil, 8, 7), "end at offset 8 instead of 7")
	assert.ErrorIs(t, checkComplete(backupstore.ErrDamaged, 7, 7), backupstore.ErrDamaged)
}

func TestWhenARestoreFallsBehind(t *testing.T) {
	for name, c := range map[string]struct {
		logEnd, pointEnd int64
		failing, want    bool
	}{
		"complete":             {logEnd: 7, pointEnd: 7, failing: true, want: true},
		"it waits its turn":    {logEnd: 3, pointEnd: 7, want: true},
		"it fails":             {logEnd: 3, pointEnd: 7, failing: true},
		"the point is unknown": {logEnd: 3, pointEnd: -1},
	} {
		assert.Equal(t, c.want, isCurrent(c.logEnd, c.pointEnd, c.failing), name)
	}
}

func TestUnderWhichNamesTopicsAreRestored(t *testing.T) {
	type names = map[string]string
	for name, c := range map[string]struct{ renames, want names }{
		"unchanged":             {want: names{"a": "a", "b": "b"}},
		"a new name":            {renames: names{"a": "c"}, want: names{"c": "a", "b": "b"}},
		"onto a later topic":    {renames: names{"a": "b"}, want: names{"b": "a"}},
		"onto an earlier topic": {renames: names{"b": "a"}, want: names{"a": "b"}},
		"swapped":               {renames: names{"a": "b", "b": "a"}, want: names{"a": "b", "b": "a"}},
	} {
		got := names{}
		for restoredAs, topic := range restoredNames([]backupstore.Topic{{Name: "a"}, {Name: "b"}}, c.renames) {
			got[restoredAs] = topic.Name
		}
		assert.Equal(t, c.want, got, name)
	}
}

func TestARestoreTurnsRetentionOffUnlessItIsKept(t *testing.T) {
	type configs = map[string]string
	for name, c := range map[string]struct {
		policy string
		keep   bool
		want   mirror.SourceConfigs
	}{
		"turned off": {policy: "delete", want: mirror.SourceConfigs{
			Values:    configs{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", "min.insync.replicas": "2"},
			Overrides: map[string]bool{"retention.ms": true, "retention.bytes": true, "min.insync.replicas": true},
			Initial:   configs{"min.insync.replicas": "2", "unclean.leader.election.enable": "false"}}},
		"kept": {policy: "delete", keep: true, want: mirror.SourceConfigs{
			Values:    configs{"cleanup.policy": "delete", "retention.ms": "1000", "retention.bytes": "5", "min.insync.replicas": "2"},
			Overrides: map[string]bool{"retention.ms": true, "min.insync.replicas": true},
			Initial:   configs{"min.insync.replicas": "2"}}},
		"a compacted topic has none": {policy: "compact", want: mirror.SourceConfigs{
			Values:    configs{"cleanup.policy": "compact", "retention.ms": "1000", "retention.bytes": "5", "min.insync.replicas": "2"},
			Overrides: map[string]bool{"retention.ms": true, "min.insync.replicas": true},
			Initial:   configs{"min.insync.replicas": "2"}}},
	} {
		topic := &backupstore.Topic{
			Defaults: configs{"cleanup.policy": c.policy, "retention.bytes": "5"},
			Configs:  configs{"retention.ms": "1000", "min.insync.replicas": "2"},
		}
		assert.Equal(t, c.want, restoredConfigs(topic, c.keep), name)
	}
}
