package config

import (
	"slices"
	"strings"
)

const rebalanceProtocols = "group.coordinator.rebalance.protocols"

// ConsumerProtocol reports whether the consumer rebalance protocol (KIP-848) is enabled.
func (v *Values) ConsumerProtocol() bool { return v.hasRebalanceProtocol("consumer") }

// ShareGroups reports whether share groups (KIP-932) are enabled.
func (v *Values) ShareGroups() bool { return v.hasRebalanceProtocol("share") }

func (v *Values) hasRebalanceProtocol(name string) bool {
	return slices.ContainsFunc(v.List(rebalanceProtocols), func(item string) bool { return strings.EqualFold(item, name) })
}

// ConsumerAssignors is group.consumer.assignors, with Kafka's class names replaced by short names.
func (v *Values) ConsumerAssignors() []string {
	const classes = "org.apache.kafka.coordinator.group.assignor."
	names := slices.Clone(v.List("group.consumer.assignors"))
	for i, name := range names {
		switch name {
		case classes + "UniformAssignor":
			names[i] = "uniform"
		case classes + "RangeAssignor":
			names[i] = "range"
		}
	}
	return names
}

func (v *Values) checkConsumerProtocol() error {
	invalid := func(name, reason string) error {
		return &InvalidError{Name: name, Value: v.String(name), Reason: reason}
	}
	switch assignors := v.ConsumerAssignors(); {
	case v.hasRebalanceProtocol("unknown"):
		return invalid(rebalanceProtocols, "only classic, consumer and share are supported")
	case v.ShareGroups() && !v.ConsumerProtocol():
		return invalid(rebalanceProtocols, "share groups need the consumer protocol; use classic,consumer,share")
	case !v.ConsumerProtocol():
		return nil
	case !v.hasRebalanceProtocol("classic"):
		return invalid(rebalanceProtocols, "the classic protocol cannot be disabled; use classic,consumer")
	case v.ProtocolVersion("inter.broker.protocol.version") < V2_8IV1:
		return invalid(rebalanceProtocols, "the consumer protocol needs topic ids, and so inter.broker.protocol.version 2.8 or later")
	case len(assignors) == 0 || slices.ContainsFunc(assignors, func(name string) bool { return name != "uniform" && name != "range" }):
		return invalid("group.consumer.assignors", "Java classes cannot be loaded; list uniform, range or both")
	case v.ShareGroups():
		if err := v.checkGroupBounds("group.share.", "record.lock.duration.ms", "delivery.count.limit", "partition.max.record.locks"); err != nil {
			return err
		}
	}
	return v.checkGroupBounds("group.consumer.")
}

// checkGroupBounds checks a protocol's timeouts, and more of its configs, against their bounds.
func (v *Values) checkGroupBounds(prefix string, more ...string) error {
	const session, heartbeat = "session.timeout.ms", "heartbeat.interval.ms"
	for _, what := range append([]string{session, heartbeat}, more...) {
		name, least, most := prefix+what, prefix+"min."+what, prefix+"max."+what
		if v.Int(name) < v.Int(least) || v.Int(name) > v.Int(most) {
			return &InvalidError{Name: name, Value: v.String(name), Reason: "must be between " + least + " and " + most}
		}
	}
	if name := prefix + heartbeat; v.Int(name) >= v.Int(prefix+session) {
		return &InvalidError{Name: name, Value: v.String(name), Reason: "must be less than " + prefix + session}
	}
	return nil
}
