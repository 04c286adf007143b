package accounting

import (
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/extension"
)

const (
	maxRefusals = 16 // for one client
	refusalSize = 96 + episodeSize + extension.MaxClientText
)

type refusal struct {
	cause extension.Cause
	name  string
	eventBurst
	seconds, value int64
}

// Refused counts a request that failed for a cause, and reports whether it begins a series. name is
// the topic, group or transactional id.
func (c *Client) Refused(now time.Time, cause extension.Cause, name string, value int64, detail string) (first bool) {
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
		row := extension.Refusal{Cause: r.cause, Name: r.name, Episode: *r.report(now), Seconds: r.seconds, Value: r.value}
		if at := c.table.topics.deletedAt(r.name); at != 0 && r.cause == extension.UnknownTopic {
			row.Deleted = new(at.age(now))
		}
		list = append(list, row)
	}
	return list
}
