package impact

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
)

// UnderMinISR reports whether a partition's ISR is too small for acks=all. Barnabas, and Kafka from
// 3.7 on, never require more in-sync replicas than the partition has replicas.
func UnderMinISR(s *cluster.Snapshot, t cluster.Topic, p cluster.Partition) bool {
	const produceOfKafka37 = 10
	return p.UnderMinISR(t.MinISR) && (len(p.ISR) < len(p.Replicas) || s.Protocols[p.Leader].APIs[kmsg.Produce] < produceOfKafka37)
}
