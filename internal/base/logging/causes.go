package logging

import (
	"maps"
	"strings"
	"sync"
	"time"
)

const (
	// causeQuietTime is how long a cause must be absent before it is logged again.
	causeQuietTime = 10 * time.Minute
	// Clients can vary a cause without end. Beyond maxCauses, a new one is logged only once in each
	// overflowInterval.
	maxCauses        = 200
	overflowInterval = time.Minute
	maxCauseBytes    = 300
)

// Causes lets a part of the broker log the cause of a failure once, although clients retry the
// request that fails. The zero value is ready, and it is safe for concurrent use.
type Causes struct {
	mu           sync.Mutex
	lastSeen     map[string]time.Time
	lastOverflow time.Time
}

// IsNew notes an occurrence of a cause, and reports whether to log it.
func (c *Causes) IsNew(now time.Time, cause string) bool {
	cause = cause[:min(len(cause), maxCauseBytes)]
	c.mu.Lock()
	defer c.mu.Unlock()
	last, known := c.lastSeen[cause]
	if !known && !c.admit(now) {
		return false
	}
	c.lastSeen[strings.Clone(cause)] = now
	return !known || now.Sub(last) >= causeQuietTime
}

// admit makes space for another cause, and reports whether that cause may be logged.
func (c *Causes) admit(now time.Time) bool {
	if c.lastSeen == nil {
		c.lastSeen = map[string]time.Time{}
	}
	if len(c.lastSeen) < maxCauses {
		return true
	}
	if now.Sub(c.lastOverflow) < overflowInterval {
		return false
	}
	c.lastOverflow = now
	maps.DeleteFunc(c.lastSeen, func(_ string, last time.Time) bool { return now.Sub(last) >= causeQuietTime })
	for other := range c.lastSeen {
		if len(c.lastSeen) < maxCauses {
			break
		}
		delete(c.lastSeen, other)
	}
	return true
}

// WithoutNumbers removes the digits from an error's text. Offsets, sizes and ports differ between
// the retries of one failure.
func WithoutNumbers(err error) string {
	return strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' {
			return -1
		}
		return r
	}, err.Error())
}
