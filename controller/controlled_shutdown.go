package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

// controlledShutdown handles ControlledShutdown (api 7): it moves the broker's leaderships and
// removes it from the ISRs. The response lists the partitions that have no other eligible leader;
// the broker then retries.
func (c *Core) controlledShutdown(id uint64, req *kmsg.ControlledShutdownRequest) error {
	b := c.cluster.brokers[req.BrokerID]
	switch {
	case b == nil:
		c.respond(id, errorResponse(req, kerr.BrokerNotAvailable))
		return nil
	case req.BrokerEpoch != unknownEpoch && req.BrokerEpoch < b.epoch:
		c.logf(LogInfo, "Rejected the controlled shutdown of broker %d: broker epoch %d is stale", req.BrokerID, req.BrokerEpoch)
		c.respond(id, errorResponse(req, kerr.StaleBrokerEpoch))
		return nil
	}
	c.logf(LogInfo, "Broker %d requested a controlled shutdown", req.BrokerID)
	epoch := b.epoch
	isRegistered := func() bool {
		now := c.cluster.brokers[req.BrokerID]
		return now != nil && now.epoch == epoch
	}
	return c.handOver(plannedElection{
		partitions: func() (led []topicref.TopicPartition) {
			if isRegistered() {
				led, _ = c.cluster.rolesOf(req.BrokerID)
			}
			return led
		},
		successor: c.successorBy(forControlledShutdown),
		request:   &id,
		run: func() error {
			if !isRegistered() {
				c.respond(id, errorResponse(req, kerr.BrokerNotAvailable))
				return nil
			}
			return c.shutDownBroker(id, req)
		},
	})
}

// rolesOf returns the partitions with other replicas that a broker leads and follows.
func (c *cluster) rolesOf(broker int32) (led, followed []topicref.TopicPartition) {
	c.each(func(tp topicref.TopicPartition, t *topic, p *partition) {
		if t.beingDeleted || p.leadership == nil || len(p.assignment.replicas) < 2 ||
			!slices.Contains(p.assignment.replicas, broker) {
			return
		}
		if p.leadership.leader == broker {
			led = append(led, tp)
		} else {
			followed = append(followed, tp)
		}
	})
	return led, followed
}

// shutDownBroker is the controlled shutdown after its handover.
func (c *Core) shutDownBroker(id uint64, req *kmsg.ControlledShutdownRequest) error {
	c.cluster.shuttingDown[req.BrokerID] = true
	led, followed := c.cluster.rolesOf(req.BrokerID)
	if _, err := c.bringOnline(led, forControlledShutdown); err != nil {
		return err
	}
	var leaving []replica
	for _, tp := range followed {
		leaving = append(leaving, replica{tp, req.BrokerID})
	}
	if err := c.transitionReplicas(leaving, lostReplica); err != nil {
		return err
	}
	resp := req.ResponseKind().(*kmsg.ControlledShutdownResponse)
	c.cluster.each(func(tp topicref.TopicPartition, t *topic, p *partition) {
		if !t.beingDeleted && p.leadership != nil && p.leadership.leader == req.BrokerID && len(p.assignment.replicas) > 1 {
			resp.PartitionsRemaining = append(resp.PartitionsRemaining, kmsg.ControlledShutdownResponsePartitionsRemaining{
				Topic: tp.Topic, Partition: tp.Partition})
		}
	})
	c.respond(id, resp)
	return nil
}
