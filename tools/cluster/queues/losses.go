package queues

import (
	"fmt"
	"strings"
	"time"
)

// recentLoss is how long a loss needs attention. It outlasts a night. The counts stay until a reset,
// but that stops the members, so it cannot be the only way to end a warning.
const recentLoss = 24 * time.Hour

// Loss is the records that a group has lost in one way since its last reset.
type Loss struct {
	Records int64
	Ago     time.Duration // since the last one
}

// Recent reports whether the loss needs attention.
func (l Loss) Recent() bool { return l.Records > 0 && l.Ago < recentLoss }

// Plus adds the loss of another partition.
func (l Loss) Plus(other Loss) Loss {
	switch {
	case other.Records == 0:
		return l
	case l.Records == 0:
		return other
	}
	return Loss{l.Records + other.Records, min(l.Ago, other.Ago)}
}

// Losses are the records that were not accepted, got no dead letter, and were not sent again by a redrive.
type Losses struct {
	Expired Loss // deleted before they were finished
	Dropped Loss // died while the group had no dead-letter topic
	Refused Loss // died, and the dead-letter topic refused their letters
}

// Losses returns those that the brokers have reported.
func (p *Partition) Losses() Losses {
	s := p.Status
	if s == nil || s.Losses == nil {
		return Losses{}
	}
	died := time.Duration(s.Losses.DroppedAgoMs) * time.Millisecond
	// One count covers both kinds. A redrive sends all refused records, and of the dropped ones not the rejected.
	ofRefused := min(s.Losses.Redriven, s.Unsent)
	ofDropped := s.Losses.Redriven - ofRefused
	return Losses{
		Expired: Loss{s.Losses.Expired, time.Duration(s.Losses.ExpiredAgoMs) * time.Millisecond},
		Dropped: Loss{s.Losses.Dropped - ofDropped, died},
		Refused: Loss{s.Unsent - ofRefused, died},
	}
}

// Plus adds the losses of another partition.
func (l Losses) Plus(other Losses) Losses {
	return Losses{l.Expired.Plus(other.Expired), l.Dropped.Plus(other.Dropped), l.Refused.Plus(other.Refused)}
}

// Recent reports whether any of the losses needs attention.
func (l Losses) Recent() bool { return l.Expired.Recent() || l.Dropped.Recent() || l.Refused.Recent() }

// String is empty without a loss.
func (l Losses) String() string {
	var parts []string
	if l.Expired.Records > 0 {
		parts = append(parts, fmt.Sprintf("%d expired", l.Expired.Records))
	}
	if n := l.Dropped.Records + l.Refused.Records; n > 0 {
		parts = append(parts, fmt.Sprintf("%d died without a dead letter", n))
	}
	return strings.Join(parts, ", ")
}
