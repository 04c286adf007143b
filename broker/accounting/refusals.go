package accounting

import (
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/extension"
)

const (
	maxRefusals = 16 // for one client
	refusalSize = 128 + 16*maxUnresolved + episodeSize + extension.MaxClientText
)

type refusal struct {
	cause extension.Cause
	name  string
	eventBurst
	seconds, value int64

	// The series is no problem if the client has sent all of its batches again, in a form that was stored.
	unresolved []BatchStart // at most one of a partition
	lost       bool         // a request cannot be sent again like that
}

// BatchStart identifies a batch, and the first of the batches into which a client splits it.
type BatchStart struct {
	Partition int32
	Timestamp int64 // of the first record
}

const maxUnresolved = 8 // of one series; these stand for the other partitions

// Refused counts a request that failed for a cause, and reports whether it begins a series. name is
// the topic, group or transactional id.
func (c *Client) Refused(now time.Time, cause extension.Cause, name string, value int64, detail string) (first bool) {
	return c.refuse(now, cause, name, value, detail, nil)
}

// RefusedBatch is Refused for a batch whose records the client can send again in other batches. It is
// reported only until Stored is called for the first of them.
func (c *Client) RefusedBatch(now time.Time, cause extension.Cause, topic string, value int64, detail string, start BatchStart) (first bool) {
	return c.refuse(now, cause, topic, value, detail, &start)
}

// Stored resolves the refusal of a batch with the same start.
func (c *Client) Stored(topic string, start BatchStart) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.refusals {
		if at := slices.Index(r.unresolved, start); at >= 0 && r.name == extension.ClientText(topic) {
			r.unresolved = slices.Delete(r.unresolved, at, at+1)
		}
	}
}

func (c *Client) refuse(now time.Time, cause extension.Cause, name string, value int64, detail string, start *BatchStart) (first bool) {
	if c == nil {
		return false
	}
	at, name := c.table.stamp(now), extension.ClientText(name)
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.refusalRow(at, cause, name)
	if r == nil {
		return false
	}
	if r.cause != cause || r.name != name || r.over(at) {
		*r = refusal{cause: cause, name: strings.Clone(name), eventBurst: eventBurst{first: at}}
	}
	if r.count == 0 || (at-r.first)/1000 > (r.last-r.first)/1000 {
		r.seconds++
	}
	r.count, r.last, r.value, r.detail = r.count+1, max(r.last, at), max(r.value, value), extension.ClientText(detail)
	// Batches that are refused behind an unresolved one were in flight with it, and share its fate.
	samePartition := func(other BatchStart) bool { return other.Partition == start.Partition }
	switch {
	case start == nil:
		r.lost = true
	case len(r.unresolved) < maxUnresolved && !slices.ContainsFunc(r.unresolved, samePartition):
		r.unresolved = append(r.unresolved, *start)
	}
	return r.count == 1
}

func (r *refusal) over(now relativeMs) bool { return !r.last.age(now).Within(extension.EpisodeGap) }

// refusalRow returns the row of a cause and name, or one to overwrite, or nil. One cause gets at most
// half the rows, so that a client that asks for many unknown topics still shows its refused records.
// Rows in use are not replaced: with many names in turn, none would last long enough to be a finding.
func (c *Client) refusalRow(now relativeMs, cause extension.Cause, name string) *refusal {
	const inUse = 30 * time.Second
	var idle *refusal
	ofCause := 0
	for _, r := range c.refusals {
		switch {
		case r.cause == cause && r.name == name:
			return r
		case r.over(now), r.cause == cause && !r.last.age(now).Within(inUse):
			idle = r
		}
		if r.cause == cause {
			ofCause++
		}
	}
	if ofCause >= maxRefusals/2 || len(c.refusals) == maxRefusals || !c.reserveEntryMemory(refusalSize, true) {
		return idle
	}
	c.refusals = append(c.refusals, &refusal{})
	return c.refusals[len(c.refusals)-1]
}

// forgetOldRefusals frees the rows whose series is over, or whose missing topic now exists.
func (c *Client) forgetOldRefusals(now relativeMs) {
	before := len(c.refusals)
	c.refusals = slices.DeleteFunc(c.refusals, func(r *refusal) bool {
		return r.over(now) || (r.cause == extension.UnknownTopic || r.cause == extension.ReplicationFactor) && c.table.exists(r.name)
	})
	c.chargeMemory(int64(len(c.refusals)-before) * refusalSize)
}

func (c *Client) reportRefusals(now relativeMs) (list []extension.Refusal) {
	c.forgetOldRefusals(now)
	for _, r := range c.refusals {
		if !r.lost && len(r.unresolved) == 0 {
			continue
		}
		row := extension.Refusal{Cause: r.cause, Name: r.name, Episode: *r.report(now), Seconds: r.seconds, Value: r.value}
		if at := c.table.topics.deletedAt(r.name); at != 0 && r.cause == extension.UnknownTopic {
			row.Deleted = new(at.age(now))
		}
		list = append(list, row)
	}
	return list
}
