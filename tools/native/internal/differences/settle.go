package differences

import (
	"slices"
	"time"

	"barnabas/internal/protocol/comparison"
)

// SettleTime is how long the brokers may take to learn of a new leader or config.
const SettleTime = 5 * time.Second

// Reaches reports whether every partition's leader has reported at least the original's end.
func Reaches(copied, original comparison.Topic) bool {
	n := min(len(copied.Partitions), len(original.Partitions))
	return slices.EqualFunc(copied.Partitions[:n], original.Partitions, func(is, was comparison.Range) bool { return is.Start >= 0 && is.End >= was.End })
}
