package demo

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// checkedAge is the age up to which records are read back. Retention may delete much older ones.
const checkedAge = retention - 2*time.Minute

// written is a record and its place in the log.
type written struct {
	partition int32
	offset    int64
	value     string
}

func writtenOf(r *kgo.Record) written { return written{r.Partition, r.Offset, string(r.Value)} }

type acknowledgement struct {
	written
	sent, at time.Time
}

// acknowledgements are the producer's recent ones.
type acknowledgements struct {
	mu   sync.Mutex
	list []acknowledgement // in the order of their arrival
}

func (a *acknowledgements) add(r *kgo.Record, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.list) > 0 && now.Sub(a.list[0].at) > checkedAge {
		a.list = a.list[1:]
	}
	a.list = append(a.list, acknowledgement{writtenOf(r), r.Timestamp, now})
}

// pause returns the longest time without an acknowledgement that a partition has had since a crash
// began. Writes have resumed once every partition has acknowledged a record that was sent after the
// crash had ended; until then, the time up to now counts too.
func (a *acknowledgements) pause(began, ended, now time.Time) (longest time.Duration, resumed bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	resumed = true
	for partition := range int32(partitions) {
		last, writable := began, false
		for _, ack := range a.list {
			if ack.partition != partition {
				continue
			}
			if ack.at.After(began) {
				longest = max(longest, ack.at.Sub(last))
			}
			last, writable = ack.at, ack.sent.After(ended)
		}
		if !writable {
			longest, resumed = max(longest, now.Sub(last)), false
		}
	}
	return longest, resumed
}

// recent returns the acknowledged records that retention cannot have deleted.
func (a *acknowledgements) recent(now time.Time) (records []written) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, ack := range a.list {
		if now.Round(0).Sub(ack.sent) <= checkedAge { // by the wall clock, as retention counts
			records = append(records, ack.written)
		}
	}
	return records
}
