package groups

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/plan"
)

// --output json prints one complete document per command, regardless of --offsets, --members and
// --state. Unknown values are null. A group that cannot be described has an error, and the exit
// code is 1.

const groupsJSONVersion = 1 // incremented when a field changes its meaning or is removed

type (
	groupsJSON struct {
		Version int         `json:"version"`
		Groups  []groupJSON `json:"groups"`
	}
	groupJSON struct {
		Group       string           `json:"group"`
		Error       string           `json:"error,omitempty"`
		Type        string           `json:"type,omitempty"`
		State       string           `json:"state,omitempty"`
		Protocol    string           `json:"assignmentStrategy,omitempty"`
		Coordinator *coordinatorJSON `json:"coordinator,omitempty"`
		Lag         *int64           `json:"lag,omitempty"` // of all partitions whose lag is known
		Members     []memberJSON     `json:"members,omitempty"`
		Offsets     []offsetJSON     `json:"offsets,omitempty"`

		// Only with the consumer protocol.
		Epoch       *int32 `json:"groupEpoch,omitempty"`
		TargetEpoch *int32 `json:"targetAssignmentEpoch,omitempty"`
	}
	partitionJSON struct {
		Topic     string `json:"topic"`
		Partition int32  `json:"partition"`
	}
	coordinatorJSON struct {
		ID   int32  `json:"id"`
		Host string `json:"host"`
		Port int32  `json:"port"`
	}
	memberJSON struct {
		Consumer   string          `json:"consumerId"`
		Instance   *string         `json:"groupInstanceId"`
		Host       string          `json:"host"`
		Client     string          `json:"clientId"`
		Assignment []partitionJSON `json:"assignment"`

		// Only with the consumer protocol.
		Type   string          `json:"type,omitempty"`
		Epoch  *int32          `json:"memberEpoch,omitempty"`
		Target []partitionJSON `json:"targetAssignment,omitzero"`
	}
	offsetJSON struct {
		partitionJSON
		Current  *int64  `json:"currentOffset"`
		End      *int64  `json:"logEndOffset"`
		Lag      *int64  `json:"lag"`
		Consumer *string `json:"consumerId"`
	}
)

func (g groupTool) printJSON(groups []groupJSON) {
	fmt.Fprintf(g.cmd.Stdout, "%s\n", cli.PlainJSON(groupsJSON{groupsJSONVersion, groups}))
}

func listedGroupsJSON(listed []cluster.ListedGroup) []groupJSON {
	groups := make([]groupJSON, len(listed))
	for i, l := range listed {
		groups[i] = groupJSON{Group: l.Name, Type: l.Type, State: l.State}
	}
	return groups
}

// describeJSON describes groups, each with its own error if it has one.
func (g groupTool) describeJSON(groups []string, described cluster.Descriptions) error {
	list := make([]groupJSON, 0, len(groups))
	_ = g.inPortions(groups, describedAtOnce, func(g groupTool, some []string) error { // the list has the errors
		list = append(list, g.describedGroupsJSON(some, described)...)
		return nil
	})
	g.printJSON(list)
	if slices.ContainsFunc(list, func(j groupJSON) bool { return j.Error != "" }) {
		return cli.ErrFailed
	}
	return nil
}

func (g groupTool) describedGroupsJSON(groups []string, described cluster.Descriptions) (list []groupJSON) {
	offsets, failed := g.offsetsOf(groups, described)
	for _, name := range groups {
		d := described.Groups[name]
		err := cmp.Or(d.Err, failed[name])
		if cluster.Gone(d) {
			err = fmt.Errorf("Consumer group '%s' does not exist.", name)
		}
		if err != nil {
			list = append(list, groupJSON{Group: name, Error: err.Error()})
			continue
		}
		j := describedGroupJSON(name, d, offsets[name])
		if details := described.Consumer[name]; details != nil {
			j.addConsumerGroup(details)
		}
		list = append(list, j)
	}
	return list
}

func describedGroupJSON(name string, d kadm.DescribedGroup, rows []cluster.GroupPartition) groupJSON {
	j := groupJSON{Group: name, State: d.State, Protocol: d.Protocol,
		Coordinator: &coordinatorJSON{d.Coordinator.NodeID, d.Coordinator.Host, d.Coordinator.Port}}
	for _, m := range d.Members {
		j.Members = append(j.Members, memberJSON{Consumer: m.MemberID, Instance: m.InstanceID,
			Host: m.ClientHost, Client: m.ClientID, Assignment: inJSON(cluster.Assigned(m))})
	}
	if lag, ok := cluster.TotalLag(rows); ok {
		j.Lag = &lag
	}
	for _, r := range rows {
		o := offsetJSON{partitionJSON: partitionJSON{r.Partition.Topic, r.Partition.ID}, Current: known(r.Current), End: known(r.End)}
		if r.Member != nil {
			o.Consumer = &r.Member.MemberID
		}
		if lag, ok := r.Lag(); ok {
			o.Lag = &lag
		}
		j.Offsets = append(j.Offsets, o)
	}
	return j
}

func (j *groupJSON) addConsumerGroup(details *cluster.ConsumerGroup) {
	j.Type, j.Epoch, j.TargetEpoch = cluster.ConsumerType, &details.Epoch, &details.TargetEpoch
	for i := range j.Members {
		to, from := &j.Members[i], details.Members[j.Members[i].Consumer]
		to.Type, to.Epoch, to.Assignment, to.Target = from.Type, &from.Epoch, inJSON(from.Assigned), inJSON(from.Target)
	}
}

func inJSON(partitions []plan.Partition) []partitionJSON {
	list := make([]partitionJSON, len(partitions))
	for i, p := range partitions {
		list[i] = partitionJSON{p.Topic, p.ID}
	}
	return list
}

// known returns nil for a negative number, which stands for unknown.
func known(n int64) *int64 {
	if n < 0 {
		return nil
	}
	return &n
}
