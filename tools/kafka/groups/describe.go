package groups

import (
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/plan"
)

func (g groupTool) describe() error {
	groups, err := g.groups()
	if err != nil || len(groups) == 0 {
		return err
	}
	described, err := g.cluster.Await(g.ctx, cluster.Named(groups))
	if err != nil {
		return err
	}
	if g.json {
		return g.describeJSON(groups, described)
	}
	err = g.inPortions(groups, describedAtOnce, func(g groupTool, some []string) error { return g.printGroups(some, described) })
	if err == nil && slices.ContainsFunc(groups, func(name string) bool { return cluster.Gone(described.Groups[name]) }) {
		return cli.ErrIncomplete
	}
	return err
}

// describedAtOnce is how many groups have their offsets read together.
const describedAtOnce = 1000

// offsetsOf reads the offsets of those groups that exist and could be described.
func (g groupTool) offsetsOf(groups []string, described cluster.Descriptions) (map[string][]cluster.GroupPartition, map[string]error) {
	existing := slices.DeleteFunc(slices.Clone(groups), func(name string) bool {
		return described.Groups[name].Err != nil || cluster.Gone(described.Groups[name])
	})
	return g.cluster.OffsetsOfGroups(g.ctx, existing, described)
}

func (g groupTool) printGroups(groups []string, described cluster.Descriptions) error {
	var offsets map[string][]cluster.GroupPartition
	var failed map[string]error
	if cli.Given(g.set, "members", "state") == 0 {
		offsets, failed = g.offsetsOf(groups, described)
	}
	buffered, flush := g.cmd.Buffered()
	defer flush()
	g.cmd = buffered
	for _, name := range groups {
		switch d := described.Groups[name]; {
		case cluster.Gone(d):
			groupError(g.cmd, fmt.Sprintf("Consumer group '%s' does not exist.", name))
			flush() // before the next request
			if _, err := (shareTool{g}).descriptions([]string{name}); err == nil {
				fmt.Fprintf(g.cmd.Stderr, "'%s' is a share group. Use kafka-share-groups.\n", name)
			}
		case d.Err != nil:
			return d.Err
		case failed[name] != nil:
			return failed[name]
		case described.Consumer[name] != nil:
			if err := g.describeConsumerGroup(name, described, offsets[name]); err != nil {
				return err
			}
		case g.set.Has("members"):
			g.describeMembers(name, d)
		case g.set.Has("state"):
			g.describeState(name, d)
		default:
			g.describeOffsets(name, d, offsets[name])
		}
	}
	return nil
}

// printState prints to standard error the group state that explains an empty table.
func (g groupTool) printState(name, state string) {
	switch state {
	case "Empty":
		fmt.Fprintf(g.cmd.Stderr, "\nConsumer group '%s' has no active members.\n", name)
	case "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling":
		fmt.Fprintf(g.cmd.Stderr, "\nWarning: Consumer group '%s' is rebalancing.\n", name)
	}
}

func (g groupTool) describeMembers(name string, d kadm.DescribedGroup) {
	g.printState(name, d.State)
	if len(d.Members) == 0 {
		return
	}
	members := slices.Clone(d.Members)
	sort.SliceStable(members, func(i, j int) bool { return len(cluster.Assigned(members[i])) > len(cluster.Assigned(members[j])) })
	static := slices.ContainsFunc(members, func(m kadm.DescribedGroupMember) bool { return m.InstanceID != nil })
	const column, instanceColumn = 15, 17
	rows := [][]string{{"GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID"}}
	widths := []int{column, column, column, column}
	if static {
		rows[0] = slices.Insert(rows[0], 2, "GROUP-INSTANCE-ID")
		widths = slices.Insert(widths, 2, instanceColumn)
	}
	for _, m := range members {
		row := []string{name, m.MemberID, m.ClientHost, m.ClientID}
		if static {
			instance := ""
			if m.InstanceID != nil {
				instance = *m.InstanceID
			}
			row = slices.Insert(row, 2, instance)
		}
		rows = append(rows, row)
	}
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len(cell))
		}
	}
	for i, row := range rows {
		count, assignment := "#PARTITIONS", "ASSIGNMENT"
		if i > 0 {
			list := cluster.Assigned(members[i-1])
			count, assignment = strconv.Itoa(len(list)), assignmentText(list)
		} else {
			fmt.Fprintln(g.cmd.Stdout)
		}
		for j, cell := range row {
			fmt.Fprintf(g.cmd.Stdout, "%-*s ", widths[j], cell)
		}
		fmt.Fprintf(g.cmd.Stdout, "%-15s ", count)
		if g.set.Has("verbose") {
			fmt.Fprint(g.cmd.Stdout, assignment)
		}
		fmt.Fprintln(g.cmd.Stdout)
	}
}

// assignmentText shows an assignment as topic(0,1), other(2).
func assignmentText(list []plan.Partition) string {
	if len(list) == 0 {
		return "-"
	}
	var parts []string
	for i := 0; i < len(list); {
		topic := list[i].Topic
		var ids []string
		for ; i < len(list) && list[i].Topic == topic; i++ {
			ids = append(ids, strconv.Itoa(int(list[i].ID)))
		}
		parts = append(parts, fmt.Sprintf("%s(%s)", topic, strings.Join(ids, ",")))
	}
	return strings.Join(parts, ", ")
}

func (g groupTool) describeState(name string, d kadm.DescribedGroup) {
	g.printState(name, d.State)
	coordinator := fmt.Sprintf("%s:%d (%d)", d.Coordinator.Host, d.Coordinator.Port, d.Coordinator.NodeID)
	width := max(25, len(coordinator))
	const row = "%-*s %-25s %-20s %-15s %s\n"
	fmt.Fprintf(g.cmd.Stdout, "\n"+row, width, "GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "#MEMBERS")
	fmt.Fprintf(g.cmd.Stdout, row, width, name, coordinator, d.Protocol, d.State, strconv.Itoa(len(d.Members)))
}

// offsetCells formats one partition of a group. An unknown value is a dash, never a number.
func offsetCells(group string, p cluster.GroupPartition) []string {
	number := func(n int64, known bool) string {
		if !known {
			return "-"
		}
		return strconv.FormatInt(n, 10)
	}
	consumer, host, client := "-", "-", "-"
	if p.Member != nil {
		consumer, host, client = p.Member.MemberID, p.Member.ClientHost, p.Member.ClientID
	}
	return []string{group, p.Partition.Topic, strconv.Itoa(int(p.Partition.ID)),
		number(p.Current, p.Current >= 0), number(p.End, p.End >= 0), number(p.Lag()), consumer, host, client}
}

func (g groupTool) describeOffsets(name string, d kadm.DescribedGroup, described []cluster.GroupPartition) {
	rows := [][]string{{"GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID"}}
	widths := []int{15, 15, 10, 15, 15, 15, 15, 15, 0}
	for _, row := range described {
		rows = append(rows, offsetCells(name, row))
	}
	g.printState(name, d.State)
	if len(rows) == 1 {
		return
	}
	for _, row := range rows {
		for _, i := range []int{0, 1, 6, 7} {
			widths[i] = max(widths[i], len(row[i]))
		}
	}
	fmt.Fprintln(g.cmd.Stdout)
	for _, row := range rows {
		for i, cell := range row[:len(row)-1] {
			fmt.Fprintf(g.cmd.Stdout, "%-*s ", widths[i], cell)
		}
		fmt.Fprintln(g.cmd.Stdout, row[len(row)-1])
	}
}
