package extension

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/base/phrase"
)

// This file has the sentences about a ClientState that a broker's log and the tools' findings share.

// Noun returns the kind in the plural, as it appears in a sentence.
func (k StateKind) Noun() string {
	switch k {
	case Members:
		return "group members"
	case Sessions:
		return "fetch and share sessions"
	}
	return strings.ReplaceAll(string(k), "_", " ")
}

// Name describes the application by its client id, principal and host.
func (c *Creator) Name() string {
	origin := c.Host
	if c.ManyHosts {
		origin += " and other hosts"
	}
	origin = cmp.Or(c.Principal, "not authenticated") + " at " + origin
	switch {
	case c.IDs == "*":
		return fmt.Sprintf("a client with changing ids such as %q (%s)", c.ID, origin)
	case c.IDs != "":
		return fmt.Sprintf("client %s (%s)", c.IDs, origin)
	case c.ID == "":
		return fmt.Sprintf("a client that has sent no client id (%s)", origin)
	}
	return fmt.Sprintf("client %s (%s)", c.ID, origin)
}

func (c *Creator) rateText() string {
	switch rate := c.PerSecond(); {
	case rate >= 10:
		return fmt.Sprintf("%.0f per second", rate)
	case rate*60 >= 10:
		return fmt.Sprintf("%.0f per minute", rate*60)
	default:
		return fmt.Sprintf("%.0f per hour", rate*3600)
	}
}

// creatorText returns a sentence that names the creator of a kind, or says that it is not known.
func (a StateAmount) creatorText() string {
	c := a.Creator
	switch {
	case c == nil && a.Kind == Connections:
		return "No single client holds a large part of the connections"
	case c == nil:
		return "Their creator is not known: no single client has created many of them in the last hour, or since the broker started"
	case a.Kind == Connections:
		return fmt.Sprintf("%s to %s, which has opened %s", phrase.CountAs(c.Count, "connection belongs", "connections belong"), c.Name(), c.rateText())
	}
	text := fmt.Sprintf("%d were created in %s by %s, %s", c.Count, phrase.Estimate(max((c.First-c.Last).Duration(), time.Second)), c.Name(), c.rateText())
	if c.Example != "" {
		text += fmt.Sprintf(", with names such as %q", c.Example)
	}
	if !c.Last.Within(time.Minute) {
		text += ", the last one " + phrase.Estimate(c.Last.Duration()) + " ago"
	}
	return text
}

// Text completes a sentence that begins with the broker's name. a is the amount of m.Kind.
func (m MemoryUse) Text(a StateAmount) string {
	limit := fmt.Sprintf("its memory limit of %d MiB", m.Limit>>20)
	if m.OfMachine {
		limit = fmt.Sprintf("the %d MiB that it can use without a memory limit, which is half the machine's memory", m.Limit>>20)
	}
	text := fmt.Sprintf("has %d MiB of live memory, %d %% of %s", m.Live>>20, 100*m.Live/max(m.Limit, 1), limit)
	role := "the largest kind of client state"
	if m.FullInMs > 0 {
		role = "the largest kind of client state that grows"
	}
	if m.FullInMs > 0 && m.Live < m.Limit {
		text += ", and will reach that in about " + phrase.Estimate(time.Duration(m.FullInMs)*time.Millisecond)
	}
	if !m.IsMuch(a) {
		return text + ". Little of it is state that clients have created"
	}
	return fmt.Sprintf("%s. Its %d %s take about %d MiB, and are %s. %s", text, a.Count, a.Kind.Noun(), a.Bytes>>20, role, a.creatorText())
}

// IsMuch reports whether a kind takes enough of the limit that removing it would help.
func (m MemoryUse) IsMuch(a StateAmount) bool { return a.Bytes >= m.Limit/50 }

// Text names the limit and where it comes from.
func (l ConnectionLimit) Text() string {
	source := "max.connections"
	switch {
	case l.OfOpenFiles:
		source = "set by its open file limit"
	case l.Listener != "":
		source = "listener.name." + strings.ToLower(l.Listener) + ".max.connections"
	}
	return fmt.Sprintf("its connection limit of %d (%s)", l.Limit, source)
}

// Text completes a sentence that begins with the broker's name. a is the amount of connections.
func (u ConnectionUse) Text(a StateAmount) string {
	return fmt.Sprintf("has %s, %d %% of %s, at which it stops accepting. %s",
		phrase.Count(u.Open, "open connection"), 100*u.Open/max(u.Limit, 1), u.ConnectionLimit.Text(), a.creatorText())
}

// WithoutClientState names the brokers whose liveness response has no ClientState, and says why. It
// returns "" if there are none. Kafka's brokers have no liveness response, and no client statistics.
func WithoutClientState(responses map[int32]*Liveness) string {
	var ids []string
	for _, id := range slices.Sorted(maps.Keys(responses)) {
		if responses[id].ClientState == nil {
			ids = append(ids, fmt.Sprint(id))
		}
	}
	switch len(ids) {
	case 0:
		return ""
	case 1:
		return "broker " + ids[0] + ": reporting them is not supported"
	}
	return "brokers " + strings.Join(ids, ", ") + ": reporting them is not supported"
}
