package group

import (
	"strconv"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/zkgroups"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

// groupProtocol is a group's type, and its epochs if it uses the consumer protocol (KIP-848).
type groupProtocol struct {
	Type        *string `json:"type"`
	Epoch       *int32  `json:"group_epoch"`
	TargetEpoch *int32  `json:"target_assignment_epoch"`
}

// memberProtocol is set for the members of a group that uses the consumer protocol.
type memberProtocol struct {
	Type       *string            `json:"type"`
	Epoch      *int32             `json:"member_epoch"`
	Assignment map[string][]int32 `json:"assignment"`
	Target     map[string][]int32 `json:"target_assignment"`

	described cluster.ConsumerMember
}

func (d *describedGroup) setProtocol(listed cluster.ListedGroup, g *cluster.ConsumerGroup) {
	switch {
	case d.Error != nil:
	case listed.Type == zkgroups.Type:
		d.Type = new(zkgroups.Type)
	case g == nil:
		d.Type = new(cluster.ClassicType)
	default:
		d.groupProtocol = groupProtocol{new(cluster.ConsumerType), &g.Epoch, &g.TargetEpoch}
		for i := range d.Members {
			to, from := &d.Members[i], g.Members[d.Members[i].ID]
			to.Partitions = len(from.Assigned)
			to.memberProtocol = memberProtocol{nil, &from.Epoch, partitionsByTopic(from.Assigned), partitionsByTopic(from.Target), from}
			if from.Type != "" {
				to.Type = &from.Type
			}
		}
	}
}

func (m memberProtocol) cells() []string {
	if m.Epoch == nil {
		return nil
	}
	return []string{output.TextOrDash(m.Type), strconv.Itoa(int(*m.Epoch)), cluster.AssignmentText(m.described.Assigned), cluster.AssignmentText(m.described.Target)}
}

func partitionsByTopic(list []plan.Partition) map[string][]int32 {
	topics := map[string][]int32{}
	for _, p := range list {
		topics[p.Topic] = append(topics[p.Topic], p.ID)
	}
	return topics
}
