package measure

import (
	"sync"
	"time"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

// stuckAfter is the limit of the finding writes_stuck.
const stuckAfter = 5 * time.Second

// watermark is a leader's high watermark in one leader epoch.
type watermark struct {
	epoch  int32
	offset int64
}

// awaitsFollowers reports whether a leader has records that its ISR should commit. Below
// min.insync.replicas the high watermark stays by design, and that has its own metric.
func awaitsFollowers(s partition.Status, end int64) bool {
	return s.IsLeader && len(s.ISR) > 1 && !s.UnderMinISR && s.HighWatermark < end
}

// watermarks compares the high watermarks of successive scrapes, so appends pay nothing for it.
type watermarks struct {
	mu   sync.Mutex
	seen map[topicref.TopicPartition]datedWatermark
}

type datedWatermark struct {
	watermark
	since time.Time
}

// stuck counts the waiting partitions that have had the same high watermark for stuckAfter.
func (w *watermarks) stuck(waiting map[topicref.TopicPartition]watermark, now time.Time) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	next := make(map[topicref.TopicPartition]datedWatermark, len(waiting))
	for tp, mark := range waiting {
		dated, known := w.seen[tp]
		if !known || dated.watermark != mark {
			dated = datedWatermark{mark, now}
		}
		next[tp] = dated
		if now.Sub(dated.since) >= stuckAfter {
			n++
		}
	}
	w.seen = next
	return n
}
