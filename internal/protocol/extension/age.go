package extension

import "time"

// Age is how many milliseconds ago something happened. Unlike a time, it does not depend on clocks
// that agree.
type Age int64

// Never is the Age of what has not happened.
const Never Age = -1

// Duration is negative for Never.
func (a Age) Duration() time.Duration { return time.Duration(a) * time.Millisecond }

// Within reports whether it happened at most d ago.
func (a Age) Within(d time.Duration) bool { return a >= 0 && a.Duration() <= d }

// Newer returns the more recent of the two.
func (a Age) Newer(b Age) Age {
	if a < 0 || b >= 0 && b < a {
		return b
	}
	return a
}
