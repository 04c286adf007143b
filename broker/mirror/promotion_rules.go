package mirror

// This file decides, without side effects, when a copy is equal to its source, and what a promotion
// stores and reports.

import (
	"fmt"
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/mirrorstate"
)

// partitionProof is what a planned promotion knows of one partition that has not stopped.
type partitionProof struct {
	status    mirrorstate.PartitionStatus // the leader's report
	sourceEnd int64                       // the source's high watermark, as the coordinator has read it, or -1
	// fetchedSince means that the leader has fetched since the coordinator first saw that end.
	fetchedSince bool
	ofBackup     bool // the source is a restore point
}

// whyIncomplete returns why a partition's copy may still differ from the source, or "" if it is
// proven to have all of the source's records.
func whyIncomplete(p partitionProof) string {
	s := p.status
	switch {
	case s.Error != "":
		return fmt.Sprintf("partition %d: %s", s.Partition, s.Error)
	case p.sourceEnd < 0:
		return fmt.Sprintf("the source has not told the end offset of partition %d", s.Partition)
	case s.HighWatermark != p.sourceEnd, s.End != p.sourceEnd:
		// An election could lose what is not committed, and a longer log has records that the source lacks.
		return fmt.Sprintf("partition %d is replicated up to offset %d, and the source ends at %d", s.Partition, s.HighWatermark, p.sourceEnd)
	case s.OpenTransactions > 0 && !p.ofBackup:
		// The promotion would abort what the source may yet commit. Those of a restore point never end.
		return fmt.Sprintf("partition %d has %s", s.Partition, phrase.Count(s.OpenTransactions, "open transaction"))
	case s.SourceEnd != p.sourceEnd, !p.fetchedSince:
		// Equal offsets alone could be those of other records, after an unclean election.
		return fmt.Sprintf("partition %d has yet to be confirmed by a fetch", s.Partition)
	}
	return ""
}

// whyUnpromoted returns what the promotion of a partition still waits for, or "" if its leader
// accepts writes and has committed the markers. known says that s is a current report of that leader.
func whyUnpromoted(partition int32, s mirrorstate.PartitionStatus, known bool) string {
	switch {
	case known && s.Promotion == nil && s.Error != "":
		return fmt.Sprintf("partition %d: %s", partition, s.Error)
	case !known, s.Promotion == nil:
		return fmt.Sprintf("partition %d has no leader that accepts writes yet", partition)
	case !s.Promotion.Replicated:
		// The next leader could lack the markers, and would have no znode that asks for them.
		return fmt.Sprintf("partition %d accepts writes, and waits for its ISR, which needs min.insync.replicas members", partition)
	}
	return ""
}

// promotionEpoch returns the leader epoch from which a promoted topic accepts writes. It is far above
// localEpoch and the source's, so that a failback can tell the two clusters' records apart. sourceEpoch
// is -1 if it is unknown, and is ignored if the result would overflow.
func promotionEpoch(localEpoch, sourceEpoch int32) int32 {
	if sourceEpoch > maxSourceEpoch {
		return localEpoch + mirrorstate.PromotionMargin
	}
	return max(localEpoch, sourceEpoch) + mirrorstate.PromotionMargin
}

// subscribedTopics returns the topics that a group's members consume, sorted. If the source does not
// tell them, those for which the group has offsets count.
func subscribedTopics(g SourceGroup) []string {
	topics := slices.Clone(g.Subscribed)
	if g.Subscribed == nil {
		for _, o := range g.Offsets {
			topics = append(topics, o.Topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// finalReport completes the report that the start of a promotion has stored, which may be nil.
// promotions has the result of each partition's leader. lastEnds are the source's high watermarks if
// they were read again afterwards; they show records that the source got too late.
func finalReport(started *mirrorstate.Report, promotions []mirrorstate.Promotion, lastEnds []int64) *mirrorstate.Report {
	var r mirrorstate.Report
	if started != nil {
		r = *started
	}
	startEnds := r.SourceEnds
	r.SourceEnds = make([]int64, len(promotions))
	for i, promotion := range promotions {
		r.Offsets = append(r.Offsets, promotion.Offset)
		for _, txn := range promotion.Aborted {
			r.Aborted = append(r.Aborted, mirrorstate.PartitionTxn{Partition: int32(i), AbortedTxn: txn})
		}
		if promotion.AbortedUnknown && !r.Planned { // a planned one has waited for all transactions to end
			r.AbortedUnknown = append(r.AbortedUnknown, int32(i))
		}
		end := max(offsetAt(startEnds, i), offsetAt(lastEnds, i))
		if end >= 0 { // an unknown end stays unknown
			end = max(end, promotion.Offset) // the copy may have grown since the last report
		}
		r.SourceEnds[i] = end
	}
	r.MoreAborted = max(0, len(r.Aborted)-mirrorstate.MaxListed)
	r.Aborted = capList(r.Aborted)
	return &r
}
