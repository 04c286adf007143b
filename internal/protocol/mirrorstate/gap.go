package mirrorstate

import (
	"fmt"
	"strconv"
	"time"
)

// Missed is offsets of a partition that the source deleted before a mirror or a backup copied them.
// It excludes To. Retention and Kafka Streams cause that whenever a copy is briefly behind.
type Missed struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Start is the copy's log start offset until then.
	Start int64 `json:"start"`
	// BehindMs is how long the copy had been behind at Time, when the deletion was found.
	BehindMs int64 `json:"behind_ms"`
	Time     int64 `json:"time"`
}

// Evidence is what the source said about a partition after it had deleted the records.
type Evidence struct {
	Topic     string
	Partition int32
	Groups    []GroupOffsets
	// Partial means that some groups or configs could not be read.
	Partial bool
	// Config returns an effective config of the topic, or "".
	Config func(name string) string
	// HeadEnd is the source's end offset when the first copy began. Earlier records were never protected.
	HeadEnd int64
}

// EvidencePatience is how long partial evidence is read again before it is used.
const EvidencePatience = time.Minute

// Loss says why the records are a gap. It returns "" if their deletion was routine: they precede the
// first copy, or all their groups had read them, or they have no group and have expired.
func (m Missed) Loss(e Evidence) string {
	if m.To <= e.HeadEnd {
		return ""
	}
	read := false
	for _, g := range e.Groups {
		for _, o := range g.Offsets {
			switch {
			case o.Topic != e.Topic || o.Partition != e.Partition:
			case o.Offset >= m.To:
				read = true
			case o.Offset >= m.Start: // a group further back was out of range before, as an abandoned one is
				return fmt.Sprintf("group %.80q had not read them", g.Group)
			}
		}
	}
	switch {
	case e.Partial:
		return "the source did not tell whether a group needed them"
	case read, m.From < e.HeadEnd, m.mayHaveExpired(e):
		return ""
	}
	return "no group is known to have read them, and they had not expired"
}

// deliveryMs is how old a record can be at its append, by the producers' default delivery.timeout.ms.
// Retention counts from the record's timestamp.
const deliveryMs = 120_000

func (m Missed) mayHaveExpired(e Evidence) bool {
	ms, noTime := strconv.ParseInt(e.Config("retention.ms"), 10, 64)
	size, noSize := strconv.ParseInt(e.Config("retention.bytes"), 10, 64)
	return noTime == nil && ms >= 0 && m.BehindMs+deliveryMs >= ms || noSize == nil && size >= 0
}

// Gap is the latest loss of a mirrored partition. It is reported until an operator accepts it, or for
// GapLifetime.
type Gap struct {
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
	Time      int64  `json:"time"`
	Reason    string `json:"reason"`
}

// GapLifetime is Kafka's default retention.
const GapLifetime = 7 * 24 * time.Hour

func (g Gap) String() string {
	return fmt.Sprintf("the source deleted offsets %d to %d before they were copied; %s", g.From, g.To-1, g.Reason)
}

// GapOf returns the gap of a partition, or nil.
func (t *Topic) GapOf(partition int32, now time.Time) *Gap {
	for _, g := range t.Gaps {
		if g.Partition == partition && now.Sub(time.UnixMilli(g.Time)) < GapLifetime {
			return &g
		}
	}
	return nil
}
