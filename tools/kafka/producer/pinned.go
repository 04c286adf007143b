package producer

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// pinned is the context of a record that is sent again. In another partition, a record without a key
// could be stored behind later records.
type pinned struct{ context.Context }

func pin(ctx context.Context) context.Context {
	if _, already := ctx.(pinned); already {
		return ctx
	}
	return pinned{ctx}
}

func isPinned(r *kgo.Record) bool {
	_, is := r.Context.(pinned)
	return is
}

// keepingPinned leaves pinned records in their partitions.
type keepingPinned struct{ kgo.Partitioner }

func (k keepingPinned) ForTopic(topic string) kgo.TopicPartitioner {
	return topicKeepingPinned{k.Partitioner.ForTopic(topic)}
}

type topicKeepingPinned struct{ kgo.TopicPartitioner }

func (k topicKeepingPinned) RequiresConsistency(r *kgo.Record) bool {
	return isPinned(r) || k.TopicPartitioner.RequiresConsistency(r)
}

// PartitionByBackup implements kgo.TopicBackupPartitioner, which the client prefers to Partition.
func (k topicKeepingPinned) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if isPinned(r) {
		return int(r.Partition)
	}
	if inner, adaptive := k.TopicPartitioner.(kgo.TopicBackupPartitioner); adaptive {
		return inner.PartitionByBackup(r, n, backup)
	}
	return k.Partition(r, n)
}
