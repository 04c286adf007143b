package controller

import (
	"fmt"
	"iter"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
)

// reassignment is one partition of a batch.
type reassignment struct {
	tp topicref.TopicPartition
	p  *partition
	// from is the assignment when the batch began, and to the one that starts or continues the
	// reassignment.
	from, to assignment
	stored   bool  // this batch has written to into the topic's znode
	err      error // an errReassignment; the later steps skip the partition
}

func newReassignment(tp topicref.TopicPartition, p *partition, to assignment) *reassignment {
	return &reassignment{tp: tp, p: p, from: p.assignment, to: to}
}

func (r *reassignment) changesAssignment() bool { return !r.from.equal(r.to) }

// unneeded returns the replicas that only the superseded reassignment needed.
func (r *reassignment) unneeded() []int32 { return lists.Without(r.from.replicas, r.to.replicas) }

func (r *reassignment) fail(cause error) {
	r.err = fmt.Errorf("%w: partition %s: %w", errReassignment, r.tp, cause)
}

// reassignmentBatch holds reassignments of distinct partitions that take their steps together. Its
// methods leave out those that have failed.
type reassignmentBatch []*reassignment

func (b reassignmentBatch) active() iter.Seq[*reassignment] {
	return func(yield func(*reassignment) bool) {
		for _, r := range b {
			if r.err == nil && !yield(r) {
				return
			}
		}
	}
}

func (b reassignmentBatch) split(ok func(*reassignment) bool) (matching, others reassignmentBatch) {
	for r := range b.active() {
		if ok(r) {
			matching = append(matching, r)
		} else {
			others = append(others, r)
		}
	}
	return matching, others
}

func (b reassignmentBatch) where(ok func(*reassignment) bool) reassignmentBatch {
	matching, _ := b.split(ok)
	return matching
}

// fail fails the partitions that have a cause.
func (b reassignmentBatch) fail(causes map[topicref.TopicPartition]error) {
	for r := range b.active() {
		if cause := causes[r.tp]; cause != nil {
			r.fail(cause)
		}
	}
}

func (b reassignmentBatch) partitions() []topicref.TopicPartition {
	var tps []topicref.TopicPartition
	for r := range b.active() {
		tps = append(tps, r.tp)
	}
	return tps
}

// topics returns the partitions' topics, each once and sorted.
func (b reassignmentBatch) topics() []string {
	names := map[string]bool{}
	for r := range b.active() {
		names[r.tp.Topic] = true
	}
	return lists.SortedKeys(names)
}

// replicas returns each partition's replicas on the brokers that on selects for it.
func (b reassignmentBatch) replicas(on func(*reassignment) []int32) []replica {
	var found []replica
	for r := range b.active() {
		for _, id := range on(r) {
			found = append(found, replica{r.tp, id})
		}
	}
	return found
}
