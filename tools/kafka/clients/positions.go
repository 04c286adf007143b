package clients

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

type partitionOffsets = map[string]map[int32]kgo.EpochOffset

// positions has, for each assigned partition, the offset of the first record that the console
// consumer has not printed. The client's own commits know only partitions with polled records.
type positions struct {
	mu       sync.Mutex
	assigned map[topicPartition]*position
}

type position struct {
	next      kgo.EpochOffset // its offset is negative while the start is unknown
	committed int64           // negative if the group has no offset
}

func newPositions() *positions { return &positions{assigned: map[topicPartition]*position{}} }

// begin adds an assigned partition.
func (p *positions) begin(partition topicPartition, start kgo.EpochOffset, committed int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.assigned[partition] = &position{start, committed}
}

// pass is called for a record or a transaction marker once nothing of it is left to print.
func (p *positions) pass(r *kgo.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if at := p.assigned[topicPartition{r.Topic, r.Partition}]; at != nil {
		at.next = kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1}
	}
}

// uncommitted returns the known positions that differ from the group's offsets.
func (p *positions) uncommitted() partitionOffsets {
	p.mu.Lock()
	defer p.mu.Unlock()
	offsets := partitionOffsets{}
	for partition, at := range p.assigned {
		if at.next.Offset < 0 || at.next.Offset == at.committed {
			continue
		}
		if offsets[partition.Topic] == nil {
			offsets[partition.Topic] = map[int32]kgo.EpochOffset{}
		}
		offsets[partition.Topic][partition.Partition] = at.next
	}
	return offsets
}

func (p *positions) setCommitted(offsets partitionOffsets) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for topic, partitions := range offsets {
		for id, offset := range partitions {
			if at := p.assigned[topicPartition{topic, id}]; at != nil {
				at.committed = offset.Offset
			}
		}
	}
}

// forget removes the partitions that match.
func (p *positions) forget(match func(topicPartition) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for partition := range p.assigned {
		if match(partition) {
			delete(p.assigned, partition)
		}
	}
}

// logRange has a partition's offsets. Each is negative if its lookup has failed.
type logRange struct {
	start, highWatermark int64
	end                  int64 // for the consumer's isolation level
}

// startOf returns where a member begins, or a negative number if that is unknown. committed is
// negative if the group has no offset.
func startOf(committed int64, log logRange, fromStart bool) int64 {
	outOfRange := committed < log.start || log.highWatermark >= 0 && committed > log.highWatermark
	switch {
	case committed >= 0 && !outOfRange:
		return committed
	case fromStart:
		return log.start
	}
	return log.end
}
