package sharing

import (
	"cmp"
	"hash/crc32"
	"slices"
)

// rotation is the order in which a session's next fetch reads its partitions. The first one with a
// backlog fills the response, so that is the one that has delivered the fewest records.
//
// It counts records, not requests: a client may send any number of requests between two fetches,
// and a turn may deliver one record or a batch of thousands. It is not modified in place.
type rotation []place

// place is a partition in a rotation.
type place struct {
	*sessionPartition
	lead int64 // how many records the partition has delivered ahead of its turn
}

// startedFor returns the first order of a member's session: r, rotated by a hash of the member id.
// Members that leave after one fetch would otherwise all read the same partition.
func (r rotation) startedFor(member string) rotation {
	if len(r) == 0 {
		return r
	}
	first := crc32.ChecksumIEEE([]byte(member)) % uint32(len(r))
	return slices.Concat(r[first:], r[:first])
}

// after returns the order for the next fetch, given the records that each partition has delivered to
// the last one. Those records are added to the leads, and the partition with the lowest lead comes
// first. r is not modified.
func (r rotation) after(delivered map[PartitionID]int64) rotation {
	// A partition with a lower lead than one that has delivered had no more to give. It gets no
	// credit for that, or its next backlog would hold up the others for as long as it was idle.
	var highestServedLead int64
	for _, p := range r {
		if delivered[p.PartitionID] > 0 {
			highestServedLead = max(highestServedLead, p.lead)
		}
	}
	var waiting, served rotation
	for _, p := range r {
		records := delivered[p.PartitionID]
		p.lead = max(0, p.lead+records-highestServedLead)
		if records > 0 {
			served = append(served, p)
		} else {
			waiting = append(waiting, p)
		}
	}
	// With equal leads, those that have not delivered go first. A batch that exceeds the response's
	// size limit is delivered only from the first place.
	next := append(waiting, served...)
	slices.SortStableFunc(next, func(a, b place) int { return cmp.Compare(a.lead, b.lead) })
	return next
}
