package clients

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
)

// Use is what is known of the last use of a topic. Replication is not use.
type Use struct {
	Written, Read Age           // extension.Never if no broker has seen any
	Observed      time.Duration // for how long all brokers with a replica would have seen a use
	Unknown       string        // why some of those brokers have no report; Observed is 0 then
}

// Use needs a view of a query for this topic or for all topics, and the brokers with its replicas.
func (v *View) Use(topic string, replicas []int32) Use {
	u := Use{Written: extension.Never, Read: extension.Never}
	for _, topics := range v.topics {
		if t, known := topics[topic]; known {
			u.Written, u.Read = u.Written.Newer(t.Written), u.Read.Newer(t.Read)
		}
	}
	missing := map[int32]error{}
	for i, id := range replicas {
		if v.topics[id] == nil {
			missing[id] = cmp.Or(v.Missing[id], ErrDown)
		}
		if observed := max(v.topics[id][topic].Observed.Duration(), 0); i == 0 || observed < u.Observed {
			u.Observed = observed
		}
	}
	u.Unknown = explain(missing)
	return u
}

// ShortestUnused is the shortest period for State. Brokers note a waiting consumer every 10
// seconds.
const ShortestUnused = time.Minute

// State says whether a topic was used in a period.
type State string

// The states.
const (
	Used       State = "used"
	Unused     State = "unused"
	UseUnknown State = "unknown"
)

// State is Unused only if every broker with a replica has observed the whole period. The reason
// is that of UseUnknown.
func (u Use) State(period time.Duration) (state State, reason string) {
	switch {
	case u.Written.Newer(u.Read).Within(period):
		return Used, ""
	case u.Unknown != "":
		return UseUnknown, u.Unknown
	case u.Observed < period:
		return UseUnknown, fmt.Sprintf("observed for only %s, since a broker's start or the topic's creation or reassignment", phrase.Span(u.Observed))
	}
	return Unused, ""
}

// WrittenText describes the last write.
func (u Use) WrittenText() string { return u.text(u.Written) }

// ReadText describes the last read.
func (u Use) ReadText() string { return u.text(u.Read) }

func (u Use) text(last Age) string {
	switch {
	case last >= 0 && (u.Unknown != "" || last.Duration() > u.Observed+time.Minute):
		return Ago(last) + " or later"
	case last >= 0:
		return Ago(last)
	case u.Unknown != "":
		return "not available"
	}
	return "none in the last " + phrase.Span(u.Observed) + ", unknown before"
}

// User is a client with its use of one topic.
type User struct {
	*Client
	Bytes   int64
	LastUse Age
}

// Users returns the writers and the readers of a topic, the most recent first.
func (v *View) Users(topic string) (writers, readers []User) {
	for _, c := range v.Clients {
		at := slices.IndexFunc(c.Topics, func(t extension.ClientTopic) bool { return t.Topic == topic })
		if at < 0 {
			continue
		}
		if t := c.Topics[at]; t.Written >= 0 {
			writers = append(writers, User{c, t.BytesWritten, t.Written})
		}
		if t := c.Topics[at]; t.Read >= 0 && c.ID != extension.ConsoleClientID {
			readers = append(readers, User{c, t.BytesRead, t.Read})
		}
	}
	// By whole minutes, so that active clients keep their order.
	byMinute := func(a, b User) int {
		return cmp.Compare(a.LastUse.Duration()/time.Minute, b.LastUse.Duration()/time.Minute)
	}
	slices.SortStableFunc(writers, byMinute)
	slices.SortStableFunc(readers, byMinute)
	return writers, readers
}
