package api

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/protocol/extension"
	"barnabas/zkstate/admin/audit"
)

// brokerStates has the brokers' last racks and drained marks; brokerstate.Store implements it.
type brokerStates interface {
	List(context.Context) ([]extension.KnownBroker, error)
	DefaultFactor(context.Context) (int, error)
	ShortTopics(context.Context) ([]string, error)
	SetDrained(ctx context.Context, broker int32, drained bool) error
}

func (d *Dispatcher) listKnownBrokers(ctx context.Context) *extension.KnownBrokers {
	var known extension.KnownBrokers
	var err error
	known.Brokers, err = d.deps.BrokerStates.List(ctx)
	if err == nil {
		known.DefaultFactor, err = d.deps.BrokerStates.DefaultFactor(ctx)
	}
	if err == nil {
		known.ShortTopics, err = d.deps.BrokerStates.ShortTopics(ctx)
	}
	if err != nil {
		return &extension.KnownBrokers{Brokers: []extension.KnownBroker{}, Error: extension.Clip("reading ZooKeeper: " + err.Error())}
	}
	return &known
}

// handleDrain sets or clears drained marks, with an audit line for each broker. It stops at the first
// failure, after which the command can be repeated.
func (d *Dispatcher) handleDrain(ctx context.Context, c *call, drain extension.Drain) {
	result := &extension.CommandResult{}
	fail := func(code *kerr.Error, err error) {
		result.Code = code.Code
		result.Message = extension.Clip(err.Error())
	}
	known, err := d.deps.BrokerStates.List(ctx)
	if err != nil {
		fail(kerr.RequestTimedOut, fmt.Errorf("reading ZooKeeper: %w", err))
	}
	brokers := slices.Compact(slices.Sorted(slices.Values(drain.Brokers)))
	// A mistyped id would keep replicas off a broker that gets this id much later.
	unknown := unknownBrokers(brokers, known, d.deps.Metadata.Load())
	if err == nil && drain.Drained && len(unknown) > 0 {
		fail(kerr.InvalidRequest, fmt.Errorf("the cluster has never had a broker %d", unknown[0]))
	}
	for _, id := range brokers {
		change := audit.Set("drained", audit.Text(drain.Drained))
		if result.Code == 0 {
			was := slices.ContainsFunc(known, func(b extension.KnownBroker) bool { return b.ID == id && b.Drained })
			if was != drain.Drained {
				change = audit.Change("drained", audit.Text(was), audit.Text(drain.Drained))
			}
			err := d.deps.BrokerStates.SetDrained(ctx, id, drain.Drained)
			if err != nil { // the write may have taken effect
				fail(kerr.RequestTimedOut, fmt.Errorf("marking broker %d in ZooKeeper: %w", id, err))
			}
		}
		broker := audit.Resource{Kind: audit.Broker, Name: strconv.Itoa(int(id))}
		c.auditCommand(auditedCommand{"DrainBroker", broker, []string{change}}, result.Code, false)
	}
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	extension.CommandSubject.Respond(resp, result)
	c.respond(resp)
}

// unknownBrokers returns the ids that are neither remembered nor in an assignment. A broker that was
// lost before the cluster remembered racks is only in assignments.
func unknownBrokers(ids []int32, known []extension.KnownBroker, cluster *metadata.Snapshot) []int32 {
	seen := map[int32]bool{}
	for _, b := range known {
		seen[b.ID] = true
	}
	for t := range cluster.Topics() {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				seen[id] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return seen[id] })
}
