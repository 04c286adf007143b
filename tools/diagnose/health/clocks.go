package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/health/clocks"
)

// producerClock returns the offset of a producer's clock from the tool's, if a broker has compared the
// refusal's timestamp with its own clock.
func producerClock(s *cluster.Snapshot, r extension.Refusal) (time.Duration, bool) {
	if r.Cause != extension.FutureTimestamps {
		return 0, false
	}
	return time.UnixMilli(r.Value).Sub(s.Clients.Taken.Add(-r.Last.Duration())), true
}

func clockReadings(s *cluster.Snapshot) clocks.Readings {
	readings := clocks.Readings{Brokers: s.ClockOffsets}
	if s.Clients == nil {
		return readings
	}
	for _, c := range s.Clients.Clients {
		for _, r := range c.Refusals {
			if offset, known := producerClock(s, r); known {
				readings.Producers = append(readings.Producers, offset)
			}
		}
	}
	return readings
}

// doubtedClocks returns the verdicts on the brokers whose clock is wrong or in doubt.
func doubtedClocks(s *cluster.Snapshot) map[int32]clocks.Verdict {
	readings, doubted := clockReadings(s), map[int32]clocks.Verdict{}
	for _, id := range slices.Sorted(maps.Keys(s.ClockOffsets)) {
		if v := readings.Of(id); v.InDoubt {
			doubted[id] = v
		}
	}
	return doubted
}

func (d doctor) wrongClocks() (found []finding.Finding) {
	for _, id := range slices.Sorted(maps.Keys(d.doubtedClocks)) {
		v := d.doubtedClocks[id]
		if !v.Wrong {
			continue
		}
		direction, effect := "ahead of", "sets timestamps in the future, and deletes records too early unless other brokers outvote its clock"
		if v.Ahead < 0 {
			direction, effect = "behind", "keeps records for too long, and the timestamps that it sets are too old"
		}
		f := finding.Finding{Rule: "broker_clock_wrong", Summary: fmt.Sprintf("the clock of broker %d is %s %s %d other clocks, which agree: the broker %s",
			id, phrase.Span(v.Ahead.Abs()), direction, v.Others, effect)}
		f.Add(brokerText(id), finding.Broker(id))
		found = append(found, f)
	}
	return found
}

// blamesBrokerClock reports whether a producer's timestamps are odd only by a broker's wrong clock.
func (d doctor) blamesBrokerClock(r *extension.Refusal) bool {
	if r == nil {
		return false
	}
	producer, known := producerClock(d.s, *r)
	if !known {
		return false
	}
	for _, id := range slices.Sorted(maps.Keys(d.doubtedClocks)) {
		if v := d.doubtedClocks[id]; v.Wrong && clocks.Agree(producer, d.s.ClockOffsets[id]-v.Ahead) {
			return true
		}
	}
	return false
}

// timestampRemedy lets the brokers set a topic's timestamps, unless their clocks may be wrong.
func (d doctor) timestampRemedy(f *finding.Finding, r extension.Refusal) {
	doubted := slices.Sorted(maps.Keys(d.doubtedClocks))
	producer, known := producerClock(d.s, r)
	switch {
	case len(doubted) > 0:
		f.Advice = fmt.Sprintf("first check the clock of %s, which differs from other clocks. If it is right, %s", phrase.Brokers(doubted), f.Advice)
	case known && clocks.Agree(producer, 0):
		f.Advice = "check the clocks of the topic's leaders: the producer's timestamps agree with this machine's clock"
	default:
		f.Advice += ". Or let the broker set the timestamps; records that are already written keep theirs"
		f.Commands = []string{d.alterTopic(r.Name, "--config", "message.timestamp.type=LogAppendTime")}
	}
}
