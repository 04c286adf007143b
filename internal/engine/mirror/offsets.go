package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/group"
	"barnabas/internal/base/topicref"
	"barnabas/internal/mirrors"
	"barnabas/zkstate"
)

// No sync may arrive after a promotion and replace a consumer's commit. So a sync reads the group's
// offset here, then confirms that the topic is still following, and then commits on the condition that
// the offset is still the one that it read.

type groupPartition struct {
	group, topic string
	partition    int32
	share        bool
}

func (a groupPartition) compare(b groupPartition) int {
	if a.share && !b.share {
		return 1
	} else if b.share && !a.share {
		return -1
	}
	return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
}

// sourceOffset is what a group had last committed at the source. It is kept, so that the offset here can
// rise with the copy while the source is down.
type sourceOffset struct {
	topicID  string // of the copy
	offset   int64
	metadata string
	// changedAt is when it was seen to replace another offset, or zero.
	changedAt time.Time
	// settled means that the group had this offset here, or members. A higher one is then its own progress.
	settled bool
}

// rememberOffsets notes the source's offsets. If they are all, it forgets the others of the same topics.
func (p *pass) rememberOffsets(groups []SourceGroup, all bool) {
	seen := map[groupPartition]bool{}
	for _, g := range groups {
		for _, o := range g.Offsets {
			t, key := p.topic(o.Topic), groupPartition{g.Group, o.Topic, o.Partition, g.Share != nil}
			if t == nil || o.Offset < 0 {
				continue
			}
			if _, same := p.atSource(t); !same {
				continue
			}
			if old := p.offsets[key]; old == nil || old.topicID != t.ID {
				p.offsets[key] = &sourceOffset{topicID: t.ID, offset: o.Offset}
			} else if old.offset != o.Offset {
				p.offsets[key] = &sourceOffset{topicID: t.ID, offset: o.Offset, changedAt: p.Now()}
			}
			p.offsets[key].metadata, seen[key] = o.Metadata, true
		}
	}
	maps.DeleteFunc(p.offsets, func(key groupPartition, o *sourceOffset) bool {
		t := p.topic(key.topic)
		if t == nil || t.ID != o.topicID || t.State != mirrors.Following {
			return true
		}
		_, same := p.atSource(t)
		return all && same && !seen[key]
	})
}

// target returns the offset that a group should have here, given the one that it has, or -1.
func (o *sourceOffset) target(here int64, s mirrors.PartitionStatus) int64 {
	switch clamped := min(max(o.offset, s.Start), max(s.HighWatermark, s.Start)); {
	case here > s.End || here <= clamped:
		return clamped
	case here <= o.offset: // a new leader's high watermark may lag
		return here
	case o.settled: // the group has moved here, and reads the copy
		return here
	default:
		return clamped
	}
}

// sharesOffsets reports whether the source's offsets mean the same records in the copy.
func sharesOffsets(t *copied, s mirrors.PartitionStatus) bool {
	if mirrors.PredatesPromotion(t.MinEpoch, s.LeaderEpoch) {
		return false // a restored ZooKeeper has brought back the znode of a promoted topic
	}
	if s.Stop != nil {
		return s.Stop.Cause == mirrors.SourceDeletedRecords
	}
	return t.FailbackEpoch == 0 || s.SourceEnd >= 0
}

// syncOffsets commits the source's offsets for some topics. p.ask must have read theirs here.
func (p *pass) syncOffsets(topics []*copied) {
	selected, groups, wanted := setOf(namesOf(topics)), map[string]bool{}, map[groupPartition]mirrors.Offset{}
	for _, key := range slices.SortedFunc(maps.Keys(p.offsets), groupPartition.compare) {
		o, t := p.offsets[key], p.topic(key.topic)
		if !selected[key.topic] || t.ID != o.topicID || t.EndsDrill() || !p.filter.Group(key.group) || key.share && p.withoutShares {
			continue
		}
		groups[key.group] = true
		s, known := p.status(t, key.partition)
		if !known || !sharesOffsets(t, s) {
			continue
		}
		here := p.localOffset(key)
		to := o.target(here.Offset, s)
		if to != here.Offset || to == o.offset && here.Metadata != o.metadata && !o.settled {
			wanted[key] = mirrors.Offset{Offset: to, Metadata: o.metadata, Expected: here.Offset}
		} else if to == o.offset {
			o.settled = true
		}
	}
	results, err := p.commit(wanted)
	p.fail("", err)
	for _, key := range slices.SortedFunc(maps.Keys(results), groupPartition.compare) {
		o, err := p.offsets[key], results[key]
		// After a failback, members and a higher offset may both be left from before the failover.
		moved := hasMembers(err) && (p.topic(key.topic).FailbackEpoch == 0 || wanted[key].Expected <= o.offset)
		o.settled = moved || err == nil && wanted[key].Offset == o.offset
		if err == nil || !groups[key.group] {
			continue
		}
		if delete(groups, key.group); hasMembers(err) {
			p.skipGroup(key.group)
		} else if errors.Is(err, kerr.GroupIDNotFound) {
			p.fail("", fmt.Errorf("group %q is a share group in only one of the clusters; delete it here, or exclude it", key.group))
		} else {
			p.fail("", fmt.Errorf("cannot commit the offsets of group %q: %w", key.group, err))
		}
	}
	p.result.Groups = len(groups)
}

func hasMembers(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.NonEmptyGroup)
}

func membersHere(group string) string {
	return fmt.Sprintf("group %q has members here, so its offsets cannot be set; stop them. A stopped member counts until its session timeout", group)
}

func (p *pass) skipGroup(group string) {
	if !p.result.Skips(group) {
		p.result.SkippedGroups = append(p.result.SkippedGroups, mirrors.Skipped{Name: group, Reason: "it has members here"})
	}
}

func (p *pass) localOffset(key groupPartition) mirrors.Offset {
	if o, found := p.local[key]; found {
		return o
	}
	return mirrors.Offset{Offset: group.NoOffset}
}

// errAwaitsMembers postpones a truncation, and is no failure.
var errAwaitsMembers = errors.New("a group with an offset beyond the end has members here")

// lowerOffsets moves every group back to where partitions are about to be truncated. Otherwise it would
// skip the records that get those offsets next. A failback waits for a group with members, which may have died
// with this cluster. Otherwise such a group is left to notice the truncation.
func (p *pass) lowerOffsets(t *copied, realignments []mirrors.Realignment) error {
	ends := map[int32]int64{}
	delete(p.truncationAwaits, t.ID)
	for _, r := range realignments {
		if r.To < r.End {
			ends[r.Partition] = r.To
		}
	}
	if len(ends) == 0 {
		return nil
	}
	wanted := map[groupPartition]mirrors.Offset{}
	//purecore:anyorder it fills a map
	for key, here := range p.local {
		if end, truncated := ends[key.partition]; key.topic == t.name && truncated && max(here.Offset, here.Delivered) > end {
			wanted[key] = mirrors.Offset{Offset: min(here.Offset, end), Metadata: here.Metadata, Expected: here.Offset}
		}
	}
	results, err := p.commit(wanted)
	for _, key := range slices.SortedFunc(maps.Keys(results), groupPartition.compare) {
		if !hasMembers(results[key]) {
			err = cmp.Or(err, results[key])
		} else if slices.ContainsFunc(realignments, func(r mirrors.Realignment) bool { return max(r.Epoch, 0) < t.FailbackEpoch }) {
			p.skipGroup(key.group)
			p.truncationAwaits[t.ID] = slices.Compact(append(p.truncationAwaits[t.ID], key.group))
		}
	}
	if err == nil && len(p.truncationAwaits[t.ID]) > 0 {
		return errAwaitsMembers
	}
	return cmp.Or(err, p.partial, p.checkAllGroupsSeen())
}

// checkAllGroupsSeen fails if no broker has reported the groups of a partition of the offsets topic.
func (p *pass) checkAllGroupsSeen() error {
	found, err := read(p, zkstate.Get(zkstate.TopicPath(topicref.Offsets)))
	if err != nil || found[0].Err != nil {
		return err
	}
	a, err := zkstate.DecodeTopicAssignment(found[0].Data)
	for _, partition := range sortedKeys(a.Partitions) {
		if !slices.Contains(p.covered, partition) {
			return fmt.Errorf("%s-%d has no group coordinator", topicref.Offsets, partition)
		}
	}
	return err
}

// lowerOffsetsToEnds precedes a failover. A realignment may have truncated a compacted or tiered log
// further than it named, and the groups would skip the records that are written next.
func (p *pass) lowerOffsetsToEnds(topics []*copied) {
	beyond := map[string][]mirrors.Realignment{}
	for _, key := range slices.SortedFunc(maps.Keys(p.local), groupPartition.compare) {
		if t := p.topic(key.topic); t != nil && len(t.Realignments) > 0 {
			reached := max(p.local[key].Offset, p.local[key].Delivered)
			if s, known := p.status(t, key.partition); known && reached > s.End {
				beyond[t.name] = append(beyond[t.name], mirrors.Realignment{Partition: key.partition, End: reached, To: s.HighWatermark})
			}
		}
	}
	for _, name := range sortedKeys(beyond) {
		p.fail(name, p.lowerOffsets(p.topic(name), beyond[name]))
	}
	if len(beyond) > 0 {
		p.ask(topics)
	}
}

// commitOffsets limits one commit of a consumer group, which must fit in a batch of the offsets topic.
const commitOffsets = 200

// commit confirms that nothing was promoted since p.local was read, and then commits and updates p.local.
func (p *pass) commit(wanted map[groupPartition]mirrors.Offset) (map[groupPartition]error, error) {
	if len(wanted) == 0 || p.dry {
		return nil, nil
	}
	var commits []mirrors.GroupOffsets
	for _, key := range slices.SortedFunc(maps.Keys(wanted), groupPartition.compare) {
		n := len(commits)
		if n == 0 || commits[n-1].Group != key.group || key.share != (commits[n-1].Share != nil) || !key.share && len(commits[n-1].Offsets) == commitOffsets {
			if commits = append(commits, mirrors.GroupOffsets{Group: key.group}); key.share {
				commits[n].Share = &mirrors.Share{}
			}
		}
		o, last := wanted[key], &commits[len(commits)-1]
		o.Topic, o.Partition = key.topic, key.partition
		last.Offsets = append(last.Offsets, o)
	}
	// Only the controller promotes, one step at a time, and begin has seen its earlier writes. So the
	// controller epoch confirms all topics at once.
	if _, err := read(p, zkstate.Sync(zkstate.ControllerEpochPath)); err != nil {
		return nil, err
	}
	if epoch, err := read(p, zkstate.Get(zkstate.ControllerEpochPath)); err != nil {
		return nil, err
	} else if epoch[0].Stat.Version != p.fence {
		return nil, refusal(kerr.NotController, "broker %d is no longer the active controller", p.cfg.BrokerID)
	}
	results := map[groupPartition]error{}
	for i, err := range p.Commit(commits) {
		for _, o := range commits[i].Offsets {
			key := groupPartition{commits[i].Group, o.Topic, o.Partition, commits[i].Share != nil}
			if results[key] = err; err == nil {
				p.local[key] = o
			}
		}
	}
	return results, nil
}

// CommitRequest is what a group's coordinator makes of a commit. It has no leader epochs, so consumers
// do not look for the source's in this cluster.
func CommitRequest(g mirrors.GroupOffsets) *group.CommitRequest {
	req := &group.CommitRequest{Group: g.Group, Generation: group.NoGeneration}
	for _, o := range g.Offsets {
		req.Expected = append(req.Expected, o.Expected)
		req.Offsets = append(req.Offsets, group.Commit{TopicPartition: group.TopicPartition{Topic: o.Topic, Partition: o.Partition},
			Offset: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata, TimeMs: group.NoTime, RetentionMs: group.NoTime})
	}
	return req
}
