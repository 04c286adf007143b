package runner

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/admin/plan"
)

// The configs of a replication throttle (KIP-73).
const (
	leaderRate       = "leader.replication.throttled.rate"
	followerRate     = "follower.replication.throttled.rate"
	leaderReplicas   = "leader.replication.throttled.replicas"
	followerReplicas = "follower.replication.throttled.replicas"
)

// throttles are the configs that the current batch needs. Any present replica may become the
// leader, so all of them are throttled as senders.
func (p *Plan) throttles() (list []Write) {
	index := map[Key]int{}
	add := func(k Key, value string) {
		at, seen := index[k]
		switch {
		case !seen:
			index[k], list = len(list), append(list, Write{k, value})
		case k.Topic != "":
			list[at].Value += "," + value
		}
	}
	for _, m := range p.Moves {
		if p.Rate <= 0 || m.State != Submitting && m.State != Copying {
			continue
		}
		added := plan.Without(m.To, m.From)
		if len(added) == 0 {
			continue
		}
		for i, id := range slices.Concat(m.From, added) {
			name := leaderReplicas
			if i >= len(m.From) {
				name = followerReplicas
			}
			add(Key{Topic: m.Topic, Name: name}, fmt.Sprintf("%d:%d", m.ID, id))
			add(Key{Broker: id, Name: leaderRate}, strconv.FormatInt(p.Rate, 10))
			add(Key{Broker: id, Name: followerRate}, strconv.FormatInt(p.Rate, 10))
		}
	}
	return list
}

// withEarlier adds throttled replicas to those that the topic had before the plan.
func withEarlier(before, own string) string {
	if before == "*" {
		return before
	}
	all := strings.FieldsFunc(before+","+own, func(r rune) bool { return r == ',' || r == ' ' })
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ",")
}

// throttle sets the configs that the batch needs, restores the others, and reports whether the
// batch's throttle is in effect. While a batch copies, a rate set by another client is left alone.
func (p *Plan) throttle(v View, submitting bool, e *Effects, now time.Time) bool {
	enforce := submitting || !p.Applied && p.Count(Copying) > 0
	applied, needed := true, map[Key]bool{}
	for _, w := range p.throttles() {
		needed[w.Key] = true
		if !enforce || w.Topic == "" && !slices.Contains(v.Alive, w.Broker) {
			continue
		}
		current, read := v.Configs[w.Key]
		if !read {
			applied, p.Waiting = false, fmt.Sprintf("%v could not be read", w.Key)
			continue
		}
		at := slices.IndexFunc(p.Claims, func(c Claim) bool { return c.Key == w.Key })
		if at < 0 {
			at, p.Claims = len(p.Claims), append(p.Claims, Claim{Key: w.Key, Before: current})
		}
		c := &p.Claims[at]
		if c.Checks = 0; w.Topic != "" {
			w.Value = withEarlier(c.Before, w.Value)
		}
		if !slices.Contains(c.Wrote, w.Value) {
			// Earlier values stay listed for a while, since a view may still show them.
			c.Wrote = append(slices.Clone(c.Wrote[max(0, len(c.Wrote)-foreignChecks):]), w.Value)
		}
		if current != w.Value {
			applied, e.Writes = false, append(e.Writes, w)
		}
	}
	if enforce {
		p.Applied = applied
	}
	var kept []Claim
	for _, c := range p.Claims {
		if needed[c.Key] || !p.restore(&c, v, e, now) {
			kept = append(kept, c)
		}
	}
	p.Claims = kept
	return applied
}

// noticeOverwrites reports whether another client has given a claimed config a new value. If it
// deleted the config, the value from before the plan is obsolete too.
func (p *Plan) noticeOverwrites(v View) (found bool) {
	for i := range p.Claims {
		c := &p.Claims[i]
		current, read := v.Configs[c.Key]
		switch {
		case !read || current == c.Before || slices.Contains(c.Wrote, current):
		case current == "":
			c.Before = ""
		case current != c.Other:
			c.Other, found = current, true
		}
	}
	return found
}

// restore gives a config its earlier value, and reports whether the claim can be dropped.
func (p *Plan) restore(c *Claim, v View, e *Effects, now time.Time) bool {
	current, read := v.Configs[c.Key]
	checks := c.Checks + 1
	c.Checks = 0
	_, exists := v.Replicas[plan.Partition{Topic: c.Topic}]
	switch {
	case c.Topic != "" && !exists:
		c.Checks = checks
		return checks >= foreignChecks
	case !read:
		p.Waiting = fmt.Sprintf("%v is restored when the broker responds", c.Key)
	case p.Quiet > 0:
		p.Waiting = "the throttle stays until another client's reassignments end"
	case current == c.Before:
		c.Checks = checks
		return checks >= settleChecks
	case slices.Contains(c.Wrote, current):
		e.Writes = append(e.Writes, Write{c.Key, c.Before})
	case checks < foreignChecks: // a second console may be about to restore this plan's value
		c.Checks = checks
	default:
		p.note(now, "", "%v was changed to %q by another client and is not restored", c.Key, current)
		return true
	}
	return false
}
