package commitlog

import "sync/atomic"

// ProducerIDUsage is the number of producer ids that logs remember, and an estimate of the memory
// for them. An id counts once for each partition to which it has written.
type ProducerIDUsage struct {
	Count int
	Bytes int64
}

// producerUsage repeats the size of a log's producer state, for readers that must not wait for an
// append.
type producerUsage struct{ count, bytes atomic.Int64 }

// publishProducerUsageLocked must follow every change of the log's producers.
func (l *Log) publishProducerUsageLocked() {
	l.producerUsage.count.Store(int64(l.mu.producers.Len()))
	l.producerUsage.bytes.Store(l.mu.producers.Bytes())
}

// ProducerIDs returns the usage of this log. It takes no lock.
func (l *Log) ProducerIDs() ProducerIDUsage {
	return ProducerIDUsage{Count: int(l.producerUsage.count.Load()), Bytes: l.producerUsage.bytes.Load()}
}

// ProducerIDs returns the usage of all logs. Count is Kafka's ProducerIdCount, which leaves out
// offline logs and future logs. Bytes includes those logs, because their state is still in memory.
func (m *Manager) ProducerIDs() ProducerIDUsage {
	m.mu.Lock()
	defer m.mu.Unlock()
	var sum ProducerIDUsage
	for _, l := range m.mu.current {
		usage := l.ProducerIDs()
		sum.Bytes += usage.Bytes
		if l.Err() == nil {
			sum.Count += usage.Count
		}
	}
	for _, l := range m.mu.future {
		sum.Bytes += l.ProducerIDs().Bytes
	}
	return sum
}
