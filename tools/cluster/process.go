package cluster

import (
	"fmt"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
)

// FillState is the kind of forecast that a broker gives for when its disk will be full.
type FillState string

// The values of FillState.
const (
	Filling          FillState = "filling"
	NotFilling       FillState = "not_filling" // the disk will not be full within a year
	FillMeasuring    FillState = "measuring"   // the broker has too few samples
	FillNotAvailable FillState = "not_available"
	FillUnknown      FillState = "unknown" // the broker does not respond, or its disks do not
)

// BrokerProcess is what a Barnabas broker reports about itself.
type BrokerProcess struct {
	Known   bool // Version and Uptime are set
	Version string
	Uptime  time.Duration

	// The fields below describe the disk that will be full first, or the fullest disk if none is
	// filling up.
	Fill   FillState
	Dir    string
	FullIn time.Duration // set only if Fill is Filling
	Window time.Duration // the period over which the growth was measured
}

// Process returns a broker's version, uptime and disk forecast.
func (s *Snapshot) Process(broker int32) BrokerProcess {
	l := s.Liveness[broker]
	if l == nil || l.Process == nil {
		if _, responds := s.Dirs[broker]; responds || l != nil {
			return BrokerProcess{Fill: FillNotAvailable}
		}
		return BrokerProcess{Fill: FillUnknown}
	}
	p := BrokerProcess{Known: true, Version: l.Process.Version, Uptime: extension.Age(l.Process.UptimeMs).Duration(), Fill: FillUnknown}
	leastFree := 0.0
	for _, d := range l.Process.Disks {
		one := p
		one.Fill, one.Dir, one.FullIn, one.Window = NotFilling, d.Path, 0, extension.Age(d.WindowMs).Duration()
		if d.WindowMs == 0 {
			one.Fill = FillMeasuring
		} else if in, filling := d.FullIn(); filling {
			one.Fill, one.FullIn = Filling, in
		}
		free := float64(d.Usable) / float64(max(d.Total, 1))
		sooner := one.Fill == Filling && (p.Fill != Filling || one.FullIn < p.FullIn)
		if p.Dir == "" || sooner || p.Fill != Filling && free < leastFree {
			p, leastFree = one, free
		}
	}
	return p
}

func (p BrokerProcess) textOrUnknownReason(text string) string {
	switch {
	case p.Known:
		return text
	case p.Fill == FillNotAvailable:
		return "not available"
	}
	return "unknown"
}

// VersionText returns the broker's version for display, or the reason why it is unknown.
func (p BrokerProcess) VersionText() string {
	if p.Known && p.Version == "" {
		return "unknown"
	}
	return p.textOrUnknownReason(p.Version)
}

// UptimeText returns the broker's uptime for display, or the reason why it is unknown.
func (p BrokerProcess) UptimeText() string { return p.textOrUnknownReason(phrase.Span(p.Uptime)) }

// FullText says when the disk will be full.
func (p BrokerProcess) FullText() string {
	switch p.Fill {
	case Filling:
		return "in about " + phrase.Span(p.FullIn)
	case NotFilling:
		return "not filling"
	}
	return p.textOrUnknownReason(string(p.Fill))
}

// FullBasis says which log directory FullText's forecast is about, and over what period its growth
// was measured. It returns "" if there is no measurement.
func (p BrokerProcess) FullBasis() string {
	if p.Window == 0 {
		return ""
	}
	return fmt.Sprintf("%s, at the rate of the last %s", p.Dir, phrase.Span(p.Window))
}
