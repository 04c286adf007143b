package clients

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
)

// Use is what is known of the last use of a topic. Replication is not use.
type Use struct {
	Written, Read Age           // extension.Never if no broker has seen any
	Observed      time.Duration // for how long the brokers that respond would have seen each use
	Before        string        // why they would not have seen an earlier one
	Unknown       string        // why some brokers with a replica have no report; Observed is 0 then

	// Principals needs a query that names the topic. The most recent one is first.
	Principals []Principal
	// Unnamed lists the brokers with a replica that do not record principals.
	Unnamed []int32
}

// Use needs a view of a query for this topic or for all topics, and the brokers with its replicas.
func (v *View) Use(topic string, replicas []int32) Use {
	u := Use{Written: extension.Never, Read: extension.Never, Before: newTopic}
	left := map[int32]time.Duration{} // the latest time at which each broker lost its replicas
	for _, id := range v.reporting {
		t, known := v.topics[id][topic]
		if !known {
			continue
		}
		u.Written, u.Read = u.Written.Newer(t.Written), u.Read.Newer(t.Read)
		u.Principals = append(u.Principals, t.Principals...)
		// Before any of them knew the topic, nobody knows which brokers had its replicas.
		if recorded, before := v.recorded(id, topic); recorded >= u.Observed {
			u.Observed, u.Before = recorded, before
		}
		for _, f := range t.Former {
			if age, seen := left[f.Broker]; !seen || f.Left.Duration() < age {
				left[f.Broker] = f.Left.Duration()
			}
		}
	}
	u.Principals = combinePrincipals(u.Principals)
	missing := map[int32]error{}
	for _, id := range replicas {
		switch {
		case v.topics[id] == nil:
			missing[id] = cmp.Or(v.Missing[id], ErrDown)
		case v.records[id] == nil:
			u.Unnamed = append(u.Unnamed, id)
		}
		// A broker that got its first replica later has recorded all that it has served.
		if !v.topics[id][topic].NoReplica {
			u.limit(v.recorded(id, topic))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(left)) {
		recorded, before := v.recorded(id, topic)
		if recorded < left[id] {
			before = fmt.Sprintf("broker %d had replicas until then, and %s", id, v.whyNoRecord(id))
		}
		u.limit(max(recorded, left[id]), before)
	}
	u.Unknown = explain(missing)
	return u
}

func (u *Use) limit(observed time.Duration, before string) {
	if observed < u.Observed {
		u.Observed, u.Before = observed, before
	}
}

const newTopic = "the topic was created then"

// gaps says why a broker's record begins when it does.
var gaps = map[extension.RecordGap]string{
	extension.NoRecord:      "broker %d started without a record of use then, as after an upgrade or on a new disk",
	extension.DamagedRecord: "broker %d found its record of use damaged then",
	extension.Unrecorded:    "broker %d had run without saving its record of use, as under Kafka, under an earlier release or on a failing disk",
	extension.LongStop:      "broker %d started after a long stop or with a wrong clock, and no other broker confirmed the time",
}

// recorded returns for how long a broker's record of a topic is complete, and why not for longer.
func (v *View) recorded(id int32, topic string) (time.Duration, string) {
	t, known := v.topics[id][topic]
	recorded := max(t.Recorded, t.Observed, 0).Duration()
	switch {
	case !known:
		return 0, fmt.Sprintf("broker %d reports nothing about the topic", id)
	case v.records[id] == nil:
		return recorded, fmt.Sprintf("broker %d runs an earlier release, which forgets the use at a restart or a reassignment", id)
	case t.Gap == "":
		return recorded, newTopic
	}
	return recorded, fmt.Sprintf(cmp.Or(gaps[t.Gap], "the record of broker %d begins then"), id)
}

func (v *View) whyNoRecord(id int32) string {
	if v.topics[id] != nil {
		return "has no record of that time"
	}
	if err := v.Missing[id]; err != nil {
		return "its record is missing: " + err.Error()
	}
	return "is down or was removed"
}

// Crash is a broker's last crash.
type Crash struct {
	Broker int32
	Age    Age
}

// CrashesWithin returns the brokers that have crashed in a period. Their records may lack a use of the
// last moments before the crash.
func (v *View) CrashesWithin(period time.Duration) (crashes []Crash) {
	for _, id := range v.reporting {
		if r := v.records[id]; r != nil && r.Crashed.Within(period) {
			crashes = append(crashes, Crash{id, r.Crashed})
		}
	}
	return crashes
}

// Text says what the crash may have lost.
func (c Crash) Text() string {
	return fmt.Sprintf("Broker %d crashed %s. A use that began in the last seconds before that may be missing.", c.Broker, Ago(c.Age))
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

// State is Unused only if every broker that had a replica in the period has a record of that time. The
// reason is that of UseUnknown.
func (u Use) State(period time.Duration) (state State, reason string) {
	switch {
	case u.Written.Newer(u.Read).Within(period):
		return Used, ""
	case u.Unknown != "":
		return UseUnknown, u.Unknown
	case u.Observed < period:
		return UseUnknown, fmt.Sprintf("observed for only %s: %s", phrase.Span(u.Observed), u.Before)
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
