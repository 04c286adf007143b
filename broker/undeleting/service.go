// Package undeleting is a broker's part in keeping deleted topics and bringing them back: it saves
// what the coordinators would forget, and carries out the controller's steps.
package undeleting

import (
	"slices"
	"sync"
	"time"

	"barnabas/broker/group"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/undelete"
	"barnabas/internal/storage/commitlog"
)

// Service serves the requests about deleted topics.
type Service struct {
	*Notes
	Logs     *commitlog.Manager
	Replicas *partition.Manager
	Groups   *group.Coordinator
}

// Step carries out a step, and calls done once, from any goroutine. Its error rejects the request.
func (s *Service) Step(req partition.StopReplicas, step *undelete.Step, done func(undelete.Report, error)) {
	report, err := s.Replicas.Undelete(req, step)
	commits := map[string][]group.Commit{}
	for _, o := range step.Offsets {
		commits[string(o.Group)] = append(commits[string(o.Group)], group.Commit{
			TopicPartition: topicref.TopicPartition{Topic: step.Topic, Partition: o.Partition},
			Offset:         o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: string(o.Metadata), TimeMs: group.NoTime, RetentionMs: group.NoTime,
		})
	}
	if err != nil || len(commits) == 0 {
		done(report, err)
		return
	}
	var mu sync.Mutex
	left := len(commits)
	for name, offsets := range commits { // a group of another coordinator fails at once
		s.Groups.Commit(&group.CommitRequest{Group: name, Generation: group.NoGeneration, Offsets: offsets, Restores: true}, func(r group.CommitResult) {
			mu.Lock()
			defer mu.Unlock()
			if !slices.ContainsFunc(r.Errs, func(err error) bool { return err != nil }) {
				report.Groups = append(report.Groups, []byte(name))
			}
			if left--; left == 0 {
				done(report, nil)
			}
		})
	}
}

// Kept describes the logs that the broker keeps.
func (s *Service) Kept() *undelete.KeptLogs {
	all := &undelete.KeptLogs{Topics: []undelete.KeptTopic{}, ShortDirs: s.Logs.DirsTooFullToKeep(), Limits: s.Logs.KeptLimits()}
	rows := map[[2]string]int{}
	for _, k := range s.Logs.Kept() {
		key := [2]string{k.TopicID.String(), k.Dir}
		if _, listed := rows[key]; !listed {
			rows[key], all.Topics = len(all.Topics), append(all.Topics, undelete.KeptTopic{Topic: k.Topic, TopicID: key[0], Dir: k.Dir})
		}
		row := &all.Topics[rows[key]]
		row.Partitions, row.Bytes = append(row.Partitions, k.Partition), row.Bytes+k.Bytes
	}
	return all
}

// DeletedTopic is a topic whose deletion an UpdateMetadata request announces.
type DeletedTopic struct {
	ID string
	// First is false if the broker's metadata lacked the topic. An earlier process may then have
	// removed offsets without saving them.
	First bool
}

// TopicsDeleted removes the committed offsets of deleted partitions, and saves them.
func (s *Service) TopicsDeleted(partitions []topicref.TopicPartition, topics map[string]DeletedTopic) {
	s.deletions.remember(topics, time.Now())
	ids := map[string]bool{}
	for _, t := range topics {
		ids[t.ID] = true
	}
	s.Groups.MarkSharedTopics(ids)
	s.Groups.TakeOffsets(partitions, func(offsetsPartition int32, taken map[string][]undelete.Offset) {
		s.saveOffsets(topics, offsetsPartition, taken)
	})
}

// saveOffsets waits for the note, since the coordinator writes the tombstones next, and a crash
// between the two would lose the offsets.
func (n *Notes) saveOffsets(topics map[string]DeletedTopic, offsetsPartition int32, taken map[string][]undelete.Offset) {
	var last <-chan struct{}
	for name, t := range topics {
		note := undelete.Note{Offsets: taken[name]}
		if t.First {
			note.Complete = []int32{offsetsPartition}
		}
		if len(note.Offsets) > 0 {
			last = n.add(t.ID, note)
		} else if t.First {
			n.add(t.ID, note)
		}
	}
	if last != nil {
		n.await(last)
	}
}
