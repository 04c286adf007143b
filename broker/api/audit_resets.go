package api

import (
	"hash/maphash"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// isOffsetReset selects the commits from outside a group that may be a tool's. A consumer that assigns
// its own partitions sends the same request, so only the connection's earlier commits can tell.
func isOffsetReset(d *Dispatcher, c *call, req *kmsg.OffsetCommitRequest) bool {
	if req.Generation >= 0 && req.MemberID != "" {
		return false
	}
	stored, found := d.committedGroups.Load(c.Conn)
	if !found {
		stored = &commitHistory{audited: map[uint64]int{}, offsets: map[uint64]int64{}}
		d.committedGroups.Store(c.Conn, stored)
	}
	return stored.(*commitHistory).add(req) || c.isAdminClient()
}

// commitHistory is what one connection has committed from outside groups. It is dropped when the
// connection describes groups, by which tools check that a group is empty. Its keys are hashes, so that
// its size does not depend on the client's names.
type commitHistory struct {
	audited map[uint64]int   // the number of audited commits, by group
	offsets map[uint64]int64 // the last one, by group and partition
}

const (
	maxCommittedGroups  = 100
	maxCommittedOffsets = 2000
	// maxForwardResets bounds the lines of a consumer that sends no leader epochs.
	maxForwardResets = 10
)

var commitSeed = maphash.MakeSeed()

// add records a commit, and reports whether it looks like a reset.
func (h *commitHistory) add(req *kmsg.OffsetCommitRequest) bool {
	type position struct {
		group, topic string
		topicID      [16]byte
		partition    int32
	}
	var rewinds, lacksEpoch bool
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			key := maphash.Comparable(commitSeed, position{req.Group, t.Topic, t.TopicID, p.Partition})
			last, known := h.offsets[key]
			if known && p.Offset == last {
				continue
			}
			rewinds = rewinds || known && p.Offset < last
			lacksEpoch = lacksEpoch || p.LeaderEpoch < 0
			if known || len(h.offsets) < maxCommittedOffsets {
				h.offsets[key] = p.Offset
			}
		}
	}
	group := maphash.String(commitSeed, req.Group)
	audited := h.audited[group]
	// Consuming never moves an offset back. A move forward is a consumer's if it has the leader epoch of
	// a consumed record, or if there are many.
	reset := audited == 0 || rewinds || lacksEpoch && audited < maxForwardResets
	if audited == 0 && len(h.audited) == maxCommittedGroups {
		clear(h.audited)
	}
	if reset {
		h.audited[group] = audited + 1
	}
	return reset
}
