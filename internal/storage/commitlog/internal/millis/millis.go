// Package millis does arithmetic on times in milliseconds.
package millis

import "math"

// Never is later than any time.
const Never int64 = math.MaxInt64

// After returns nowMs + delayMs without overflowing. Users set Long.MAX_VALUE to mean "never".
func After(nowMs, delayMs int64) int64 { return nowMs + min(delayMs, math.MaxInt64-max(nowMs, 0)) }
