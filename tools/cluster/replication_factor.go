package cluster

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/zkstate/brokerstate"
)

// UsualMinISR is the override with which three replicas acknowledge no record that only one has.
var UsualMinISR = Setting{Name: "min.insync.replicas", Value: "2"}

// WithDefaultReplication completes a topic whose creator has chosen no replication factor. Where
// default.replication.factor is not set, the topic gets up to three replicas. It also gets UsualMinISR
// if that lets it take writes now, and neither the topic nor the brokers set a minimum. The topic is
// returned unchanged if the configs cannot be read.
func (c *Cluster) WithDefaultReplication(ctx context.Context, spec TopicSpec) TopicSpec {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	brokers, controller, err := c.Brokers(ctx)
	if err != nil || controller < 0 {
		return spec
	}
	const factorConfig = "default.replication.factor"
	configs, _ := c.brokerConfigs(ctx, controller, factorConfig, UsualMinISR.Name)
	isUnset := func(name string) bool {
		return slices.ContainsFunc(configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
			return c.Name == name && c.Source == kmsg.ConfigSourceDefaultConfig
		})
	}
	if !isUnset(factorConfig) {
		return spec
	}
	states, _ := c.BrokerStates(ctx) // Kafka's brokers have none, and cannot be drained
	undrained := slices.DeleteFunc(brokers, func(b Broker) bool { return states[b.ID].Drained })
	return replicationDefaults{len(undrained), c.FactorOfController(ctx, controller), isUnset(UsualMinISR.Name)}.apply(spec)
}

// FactorOfController returns the replication factor that a controller gives a topic if nobody has chosen
// one. It is 0 if that is unknown, as with Kafka and with releases before 1.7.0.
func (c *Cluster) FactorOfController(ctx context.Context, controller int32) int {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	known, err := c.knownBrokersOf(ctx, controller)
	if err != nil {
		return 0
	}
	return known.DefaultFactor
}

// replicationDefaults describes a cluster without default.replication.factor.
type replicationDefaults struct {
	running      int // the live brokers that are not drained
	ofController int // see FactorOfController
	noMinISR     bool
}

func (d replicationDefaults) apply(spec TopicSpec) TopicSpec {
	factor := min(d.running, brokerstate.UsualFactor)
	if d.ofController > 0 {
		factor = d.ofController
	}
	if factor < 2 {
		return spec
	}
	spec.ReplicationFactor = int16(factor)
	spec.ControllerChooses = d.ofController > 0
	hasMinISR := slices.ContainsFunc(spec.Settings, func(s Setting) bool { return s.Name == UsualMinISR.Name })
	if factor == brokerstate.UsualFactor && d.running >= 2 && d.noMinISR && !hasMinISR {
		spec.Settings = append(slices.Clip(spec.Settings), UsualMinISR)
		spec.AddedMinISR = true
	}
	return spec
}
