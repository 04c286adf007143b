package memory

import (
	"slices"
	"sync"
	"time"
)

const (
	// ShortageWindow is how far back a shortage is reported.
	ShortageWindow = time.Minute
	// A kind is short if a wait had lasted noticeableWait at leastSamples moments, a second apart, within
	// the window. Briefer waits are how a pool smooths a burst.
	noticeableWait = 500 * time.Millisecond
	leastSamples   = 5
	// Above this share of the cores, requests would wait for the CPU if they did not wait for memory.
	busyShare = 0.8
)

// ClientFacing lists the kinds for which clients' requests wait.
var ClientFacing = []Kind{Requests, Responses, DownConversion, Recompression, Codecs}

// Shortage is a kind of memory that has slowed clients within ShortageWindow.
type Shortage struct {
	Kind    Kind
	Bound   int64
	Seconds int           // in how many seconds of the window
	Waiting int           // the most waiters at once
	Longest time.Duration // the longest wait
}

type sample struct {
	at time.Time
	Reading
}

// Shortages decides from one reading a second whether memory is what slows clients.
type Shortages struct {
	mu      sync.Mutex
	samples [kindCount][]sample
}

// Observe takes a kind's reading, and the share of its cores that the process has used since the last.
func (s *Shortages) Observe(now time.Time, kind Kind, r Reading, cpuShare float64) {
	if r.Longest < noticeableWait || cpuShare >= busyShare {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.samples[kind] = append(recent(s.samples[kind], now), sample{now, r})
}

func recent(samples []sample, now time.Time) []sample {
	return slices.DeleteFunc(samples, func(old sample) bool { return now.Sub(old.at) >= ShortageWindow })
}

// Current returns the kinds that are short.
func (s *Shortages) Current(now time.Time) (short []Shortage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, kind := range Kinds() {
		s.samples[kind] = recent(s.samples[kind], now)
		found := Shortage{Kind: kind, Seconds: len(s.samples[kind])}
		for _, one := range s.samples[kind] {
			found.Bound = one.Bound
			found.Waiting = max(found.Waiting, one.Waiting)
			found.Longest = max(found.Longest, one.Longest)
		}
		if found.Seconds >= leastSamples {
			short = append(short, found)
		}
	}
	return short
}
