package undeleting

import (
	"slices"
	"sync"
	"time"

	"barnabas/broker/txn"
	"barnabas/internal/protocol/undelete"
)

const (
	// At least this many of the last deleted names are remembered, each with its last deletions.
	rememberedNames     = 20000
	rememberedDeletions = 16
)

// deletions remembers when topics were deleted, to tell which transactions were open in their logs.
// A marker has only the topic's name, and goes to a new topic that has taken it.
type deletions struct {
	mu     sync.Mutex
	byName [2]map[string][]*deletion // the newer generation first
}

type deletion struct {
	id    string
	at    time.Time // when this broker learned of it
	saved map[undelete.Outcome]bool
}

func (ds *deletions) of(name string) []*deletion {
	if list, found := ds.byName[0][name]; found {
		return list
	}
	return ds.byName[1][name]
}

func (ds *deletions) remember(topics map[string]DeletedTopic, now time.Time) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.byName[0] == nil || len(ds.byName[0]) >= rememberedNames {
		ds.byName = [2]map[string][]*deletion{{}, ds.byName[0]}
	}
	for name, t := range topics {
		list, same := ds.of(name), func(d *deletion) bool { return d.id == t.ID }
		if t.First || !slices.ContainsFunc(list, same) { // otherwise the controller repeats itself
			list = append(slices.DeleteFunc(list, same), &deletion{id: t.ID, at: now, saved: map[undelete.Outcome]bool{}})
		}
		ds.byName[0][name] = list[max(0, len(list)-rememberedDeletions):]
	}
}

// newOutcomes returns, by topic id, what a marker says of the topics that were deleted while its
// transaction was open. A later transaction of the producer says nothing of their logs.
func (ds *deletions) newOutcomes(m *txn.Marker, beganMs int64, now time.Time) (byID map[string][]undelete.Outcome) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	for _, tp := range m.Partitions {
		o := undelete.Outcome{Partition: tp.Partition, ProducerID: m.Producer.ID, Commit: m.Commit}
		for _, d := range ds.of(tp.Topic) {
			// Both durations hold if the clock is set meanwhile.
			if d.saved[o] || now.UnixMilli()-beganMs < now.Sub(d.at).Milliseconds() {
				continue
			}
			if byID == nil {
				byID = map[string][]undelete.Outcome{}
			}
			d.saved[o], byID[d.id] = true, append(byID[d.id], o)
		}
	}
	return byID
}

// TransactionEnded saves the outcome of a transaction for the deleted topics that it has written to.
func (n *Notes) TransactionEnded(m *txn.Marker, beganMs int64) {
	for id, outcomes := range n.deletions.newOutcomes(m, beganMs, time.Now()) {
		n.add(id, undelete.Note{Outcomes: outcomes})
	}
}
