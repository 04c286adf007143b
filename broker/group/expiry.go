package group

import (
	"cmp"
	"maps"
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
)

// With CoreConfig.ExtendsRetention, an offset that is older than OffsetsRetentionMs stays while its topic
// keeps records for longer, so that a stopped group misses nothing that the topic still has.
const (
	// maxExtendedMs limits the retention of offsets, also for a topic without a limit.
	maxExtendedMs = 90 * 24 * 3600 * 1000
	// maxExtendedGroups is how many groups of one Core get the extra time. It bounds what an
	// application that leaks groups costs.
	maxExtendedGroups = 1000
)

// agedOffset is an offset that has passed OffsetsRetentionMs, or the retention that its commit asked for.
type agedOffset struct {
	tp topicref.TopicPartition
	// sinceMs is when its retention began. It is NoTime if the commit has set the expiry time.
	sinceMs int64
}

// Expire removes expired offsets, and empty groups that have no offsets left. Offsets whose expiry depends
// on their topic stay. The shell reads the retention of those topics, and passes it to expireByTopics.
func (c *Core) Expire(nowMs int64) {
	//purecore:anyorder each group for itself
	for _, g := range c.groups {
		if g.activity != nil {
			g.activity.ForgetOldCause(nowMs)
		}
	}
	c.repeatFailedDeletions()
	c.retentionsWanted = c.expireByTopics(nowMs, nil)
}

func (c *Core) takeRetentionsWanted() []string {
	topics := c.retentionsWanted
	c.retentionsWanted = nil
	return topics
}

// expireByTopics removes what has expired, given the result of Config.RecordRetentions. It returns the
// topics that retentions lacks, and whose offsets it has kept for that reason.
func (c *Core) expireByTopics(nowMs int64, retentions map[string]int64) (unknown []string) {
	expiryMs := c.cfg.Clock.Expiry(nowMs)
	groups := c.sortedGroups(func(g *group) bool { return g.isUnused() || len(g.aged(expiryMs, c.cfg.OffsetsRetentionMs)) > 0 })
	verdicts, unknownTopics := make([]expiryVerdict, len(groups)), map[string]bool{}
	for i, g := range groups {
		verdicts[i] = c.judgeExpiry(expiryMs, g, retentions, unknownTopics)
	}
	endOldestExtensions(verdicts)
	n := 0
	for i, g := range groups {
		n += len(verdicts[i].expired)
		// The write is not awaited: after a failure, the offsets expire again.
		c.appendUnawaited(c.removeOffsets(g, nowMs, verdicts[i].expired, false))
	}
	if n > 0 {
		c.logf("Removed %s", phrase.Count(n, "expired offset"))
	}
	c.sweep()
	return slices.Sorted(maps.Keys(unknownTopics))
}

// expiryVerdict divides a group's aged offsets.
type expiryVerdict struct {
	expired, extended []topicref.TopicPartition
	sinceMs           int64 // the latest among the extended offsets
}

// judgeExpiry adds to unknown the topics on whose offsets it cannot decide.
func (c *Core) judgeExpiry(nowMs int64, g *group, retentions map[string]int64, unknown map[string]bool) (v expiryVerdict) {
	for _, o := range g.aged(nowMs, c.cfg.OffsetsRetentionMs) {
		ageMs := nowMs - o.sinceMs
		retentionMs, known := retentions[o.tp.Topic]
		switch {
		case !c.cfg.ExtendsRetention || o.sinceMs == NoTime || ageMs >= maxExtendedMs:
			v.expired = append(v.expired, o.tp)
		case !known:
			unknown[o.tp.Topic] = true
		case retentionMs >= 0 && ageMs >= retentionMs:
			v.expired = append(v.expired, o.tp)
		default:
			v.extended = append(v.extended, o.tp)
			v.sinceMs = max(v.sinceMs, o.sinceMs)
		}
	}
	return v
}

// endOldestExtensions lets the extended offsets of all but the newest maxExtendedGroups groups expire.
func endOldestExtensions(verdicts []expiryVerdict) {
	var extended []*expiryVerdict
	for i := range verdicts {
		if len(verdicts[i].extended) > 0 {
			extended = append(extended, &verdicts[i])
		}
	}
	slices.SortStableFunc(extended, func(a, b *expiryVerdict) int { return cmp.Compare(b.sinceMs, a.sinceMs) })
	for _, v := range extended[min(len(extended), maxExtendedGroups):] {
		v.expired = append(v.expired, v.extended...)
		v.extended = nil
	}
}

// aged returns the offsets that have passed retention (KIP-211), sorted. For an empty group, retention
// counts from when it became empty. It counts from the commit for topics that a stable consumer group
// no longer subscribes to, and for standalone consumers. Other offsets do not expire.
func (g *group) aged(nowMs, retentionMs int64) (list []agedOffset) {
	var since func(offset) int64
	wanted := map[string]bool(nil)
	byCommit := func(v offset) int64 { return v.commitMs }
	switch {
	case g.consumer != nil && g.consumer.writing:
		return nil // the group's subscriptions are not committed yet
	case g.consumer.inUse():
		since, wanted = byCommit, g.consumer.Subscribed()
	case g.protocolType == nil, g.state == Empty && g.stateMs == NoTime:
		since = byCommit
	case g.state == Empty:
		since = func(offset) int64 { return g.stateMs }
	case g.state == Stable && g.hasConsumerProtocolType() && g.subscribed != nil:
		since, wanted = byCommit, g.subscribed
	default:
		return nil
	}
	for tp, v := range g.committed.Unordered() {
		switch {
		case wanted[tp.Topic] || g.unstable(tp):
		case v.expireMs != NoTime:
			if nowMs >= v.expireMs {
				list = append(list, agedOffset{tp, NoTime})
			}
		case nowMs-since(v) >= retentionMs:
			list = append(list, agedOffset{tp, since(v)})
		}
	}
	slices.SortFunc(list, func(a, b agedOffset) int { return a.tp.Compare(b.tp) })
	return list
}
