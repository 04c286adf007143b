package sharestate

import (
	"strconv"

	"barnabas/config"
)

// TopicSpec returns what Topic is created with. It follows __consumer_offsets by default, so that a
// small cluster needs no more configs.
func TopicSpec(v *config.Values) (partitions int32, replicationFactor int16, configs map[string]string) {
	or := func(what string, fallback int64) int64 {
		name := "share.coordinator.state.topic." + what
		if _, set := v.Lookup(name); set {
			return v.Int(name)
		}
		return fallback
	}
	factor := or("replication.factor", v.Int("offsets.topic.replication.factor"))
	return int32(or("num.partitions", v.Int("offsets.topic.num.partitions"))), int16(factor), map[string]string{
		"cleanup.policy": "delete", "compression.type": "producer", "retention.ms": "-1", "retention.bytes": "-1",
		"segment.bytes":                  v.String("share.coordinator.state.topic.segment.bytes"),
		"min.insync.replicas":            strconv.FormatInt(or("min.isr", min(2, max(1, factor-1))), 10),
		"unclean.leader.election.enable": "false",
	}
}
