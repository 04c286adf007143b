package unreferenced

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
	"barnabas/zkstate/losses"
)

// This file lists and deletes the local data of `barnabas unreferenced`: stray logs, logs
// that ZooKeeper does not assign to this broker, and last copies in quarantines. See
// docs/design/deletion.md.

// Replicas is the part of *partition.Manager that knows which logs are in use.
type Replicas interface {
	Hosts(topicref.TopicPartition) bool
	DeleteUnhosted(*commitlog.Log) (deleted bool, err error)
}

// LocalData implements Source for one broker.
type LocalData struct {
	BrokerID int32
	ZK       *zkstate.Client
	FS       vfs.FS
	Logs     *commitlog.Manager
	Replicas Replicas
}

// candidate is a partition directory that no replica uses.
type candidate struct {
	path string
	tp   topicref.TopicPartition
	id   topicref.TopicID
	log  *commitlog.Log // nil for a stray log, which is not loaded
	// hasQuarantine means that it may have records that the partition's replicas never got.
	hasQuarantine bool
	// afterLoss means that an election may have lost records of the partition. describe sets it.
	afterLoss bool
}

// Unreferenced implements Source.
func (s LocalData) Unreferenced(ctx context.Context) (items []extension.UnreferencedItem, _ error) {
	candidates, failed := s.candidates()
	for _, c := range candidates {
		item, unused, err := s.describe(ctx, c)
		if ctx.Err() != nil {
			return items, ctx.Err()
		}
		if failed = errors.Join(failed, err); err == nil && unused {
			items = append(items, item)
		}
	}
	for _, q := range s.lastCopies() {
		items = append(items, q.item)
	}
	return items, failed
}

// DeleteUnreferenced implements Source. Only a listed path is deleted.
func (s LocalData) DeleteUnreferenced(ctx context.Context, name string, approve func(extension.UnreferencedItem) error) error {
	for _, q := range s.lastCopies() {
		if q.item.Name == name {
			return q.delete(approve)
		}
	}
	candidates, _ := s.candidates()
	i := slices.IndexFunc(candidates, func(c candidate) bool { return c.path == name })
	if i < 0 {
		return ErrNoItem
	}
	c := candidates[i]
	item, unused, err := s.describe(ctx, c)
	if err != nil {
		return err
	}
	if !unused {
		return ErrNoItem
	}
	if err := approve(item); err != nil {
		return err
	}
	if c.log == nil {
		return s.FS.RemoveAll(c.path)
	}
	deleted, err := s.Replicas.DeleteUnhosted(c.log)
	if err == nil && !deleted {
		return ErrNoItem
	}
	return err
}

func (s LocalData) candidates() (found []candidate, failed error) {
	for _, l := range slices.Concat(s.Logs.All(), s.Logs.AllFuture()) {
		if !s.Replicas.Hosts(l.TP()) {
			found = append(found, candidate{path: l.Dir(), tp: l.TP(), id: l.TopicID(), log: l, hasQuarantine: len(l.LastCopies()) > 0})
		}
	}
	for _, dir := range s.Logs.Dirs() {
		entries, err := s.FS.ReadDir(dir.Path)
		failed = errors.Join(failed, err)
		for _, e := range entries {
			path := filepath.Join(dir.Path, e.Name())
			if tp, id, ok := commitlog.StrayLog(s.FS, path); ok {
				_, err := s.FS.Stat(filepath.Join(path, commitlog.QuarantineDir))
				found = append(found, candidate{path: path, tp: tp, id: id, hasQuarantine: err == nil})
			}
		}
	}
	return found, failed
}

func (s LocalData) describe(ctx context.Context, c candidate) (item extension.UnreferencedItem, unused bool, _ error) {
	topic, state, err := s.read(ctx, c.tp)
	if err != nil {
		return item, false, fmt.Errorf("%s: %w", c.tp, err)
	}
	if c.afterLoss, err = s.hasLoss(ctx, c.tp); err != nil {
		return item, false, fmt.Errorf("%s: %w", c.tp, err)
	}
	item = extension.UnreferencedItem{Name: c.path, Topic: c.tp.Topic, Partition: c.tp.Partition}
	if !c.id.IsZero() {
		item.TopicID = c.id.String()
	}
	if item.Reason, item.InDoubt = judge(s.BrokerID, c, topic, state); item.Reason == "" {
		return item, false, nil
	}
	item.Bytes, err = s.size(c.path)
	return item, true, err
}

// read returns a partition's znodes. topic and state are nil if theirs is missing.
func (s LocalData) read(ctx context.Context, tp topicref.TopicPartition) (topic *zkstate.TopicAssignment, state *zkstate.PartitionState, _ error) {
	if _, err := s.ZK.One(ctx, zkstate.Sync(zkstate.TopicsPath)); err != nil {
		return nil, nil, err
	}
	r, err := s.ZK.One(ctx, zkstate.Get(zkstate.TopicPath(tp.Topic)))
	if errors.Is(err, zkstate.ErrNoNode) {
		return nil, nil, nil
	} else if err != nil {
		return nil, nil, err
	}
	assignment, err := zkstate.DecodeTopicAssignment(r.Data)
	if err != nil {
		return nil, nil, err
	}
	r, err = s.ZK.One(ctx, zkstate.Get(zkstate.PartitionStatePath(tp.Topic, tp.Partition)))
	if errors.Is(err, zkstate.ErrNoNode) {
		return &assignment, nil, nil
	} else if err != nil {
		return nil, nil, err
	}
	decoded, err := zkstate.DecodePartitionState(r.Data)
	return &assignment, &decoded, err
}

// hasLoss reports whether a finding says that the partition has lost records, or may have.
func (s LocalData) hasLoss(ctx context.Context, tp topicref.TopicPartition) (bool, error) {
	r, err := s.ZK.One(ctx, zkstate.Get(losses.Path(tp.Topic)))
	if errors.Is(err, zkstate.ErrNoNode) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return includesPartition(losses.Decode(tp.Topic, r.Data), tp.Partition), nil
}

// includesPartition counts a loss without details as one of every partition.
func includesPartition(t extension.TopicLosses, partition int32) bool {
	return t.More > 0 || slices.ContainsFunc(t.Losses, func(l extension.Loss) bool { return l.Partition == partition && !l.Agreed() })
}

// judge says why a directory is unreferenced, and whether its partition may still need it. The
// reason is empty for a log that is only waiting for its role.
func judge(self int32, c candidate, topic *zkstate.TopicAssignment, state *zkstate.PartitionState) (reason string, inDoubt bool) {
	if topic == nil {
		return "no topic has this name", false
	}
	assignment, exists := topic.Partitions[c.tp.Partition]
	assigned, id := slices.Contains(assignment.Replicas, self), topic.ID
	switch {
	case assigned && c.log != nil:
		return "", false
	case !c.id.IsZero() && !id.IsZero() && c.id != id:
		return "the topic with this name has another id, " + id.String(), false
	case !exists:
		return "the topic has no such partition", true
	case c.hasQuarantine:
		return "its quarantine has records that the partition's replicas may lack", true
	case assigned:
		return "it was set aside, and the partition has another log on this broker", true
	case state == nil || state.Leader < 0 || slices.Contains(state.ISR, self):
		return "the partition is assigned to other brokers, which may not have its records", true
	case c.afterLoss:
		// A replica that was reassigned while its broker was down never truncates, so it has no quarantine.
		return "it may have records that the partition has lost; 'barnabas log dump --records' reads them", true
	}
	return "the replica was reassigned to other brokers", false
}

func (s LocalData) size(dir string) (bytes int64, _ error) {
	entries, err := s.FS.ReadDir(dir)
	if err != nil {
		return 0, err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if e.IsDir() {
			n, err := s.size(path)
			if bytes += n; err != nil {
				return 0, err
			}
		} else if info, err := s.FS.Stat(path); err == nil { // retention may just have removed the file
			bytes += info.Size()
		}
	}
	return bytes, nil
}
