package groups

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/coordinatorretry"
)

// Groups of the consumer protocol (KIP-848) are described as by Kafka 4.4's tool.

// column has a minimum width, and is as wide as its longest cell if it grows.
type column struct {
	title string
	width int
	grows bool
	shown bool
}

// printTable prints an empty line and a table. end follows the last cell of each line.
func (g groupTool) printTable(columns []column, rows [][]string, end string) {
	buffered, flush := g.cmd.Buffered()
	defer flush()
	g.cmd = buffered
	fmt.Fprintln(g.cmd.Stdout)
	g.printRows(columns, rows, end)
}

func (g groupTool) printRows(columns []column, rows [][]string, end string) {
	header := make([]string, len(columns))
	for i, c := range columns {
		header[i] = c.title
		for _, row := range rows {
			if c.grows {
				columns[i].width = max(columns[i].width, len(row[i]))
			}
		}
	}
	for _, row := range slices.Insert(rows, 0, header) {
		var cells []string
		for i, c := range columns {
			if c.shown {
				cells = append(cells, fmt.Sprintf("%-*s", c.width, row[i]))
			}
		}
		fmt.Fprintln(g.cmd.Stdout, strings.Join(cells, " ")+end)
	}
}

func epochText(epoch int32) string { return strconv.Itoa(int(epoch)) }

func (g groupTool) describeConsumerGroup(name string, all cluster.Descriptions, partitions []cluster.GroupPartition) error {
	d, details := all.Groups[name], all.Consumer[name]
	g.printState(name, d.State)
	switch {
	case g.set.Has("members"):
		g.describeConsumerMembers(d, details)
	case g.set.Has("state"):
		g.describeConsumerState(d, details)
	default:
		return g.describeConsumerOffsets(name, all, partitions)
	}
	return nil
}

func (g groupTool) describeConsumerState(d kadm.DescribedGroup, details *cluster.ConsumerGroup) {
	verbose := g.set.Has("verbose")
	coordinator := fmt.Sprintf("%s:%d  (%d)", d.Coordinator.Host, d.Coordinator.Port, d.Coordinator.NodeID)
	g.printTable([]column{
		{"GROUP", 15, true, true}, {"COORDINATOR (ID)", 25, true, true}, {"ASSIGNMENT-STRATEGY", 20, false, true}, {"STATE", 20, false, true},
		{"GROUP-EPOCH", 15, false, verbose}, {"TARGET-ASSIGNMENT-EPOCH", 25, false, verbose}, {"#MEMBERS", 0, false, true},
	}, [][]string{{d.Group, coordinator, cmp.Or(d.Protocol, "-"), d.State, epochText(details.Epoch),
		epochText(details.TargetEpoch), strconv.Itoa(len(d.Members))}}, "")
}

func (g groupTool) describeConsumerMembers(d kadm.DescribedGroup, details *cluster.ConsumerGroup) {
	var rows [][]string
	static, types := false, map[string]bool{}
	for _, m := range d.Members {
		member, instance := details.Members[m.MemberID], ""
		if m.InstanceID != nil {
			instance, static = *m.InstanceID, true
		}
		types[member.Type] = true
		rows = append(rows, []string{
			d.Group, m.MemberID, instance, m.ClientHost, m.ClientID, strconv.Itoa(len(member.Assigned)),
			epochText(member.Epoch), cluster.AssignmentText(member.Assigned), epochText(details.TargetEpoch), cluster.AssignmentText(member.Target),
			strconv.FormatBool(member.Type == cluster.ConsumerType),
		})
	}
	verbose, end := g.set.Has("verbose"), " "
	if verbose {
		end = ""
	}
	g.printTable([]column{
		{"GROUP", 15, true, true}, {"CONSUMER-ID", 15, true, true}, {"GROUP-INSTANCE-ID", 17, true, static},
		{"HOST", 15, true, true}, {"CLIENT-ID", 15, true, true}, {"#PARTITIONS", 15, false, true},
		{"CURRENT-EPOCH", 15, false, verbose}, {"CURRENT-ASSIGNMENT", 20, true, verbose},
		{"TARGET-EPOCH", 15, false, verbose}, {"TARGET-ASSIGNMENT", 20, true, verbose},
		{"UPGRADED", 0, false, verbose && types[cluster.ClassicType] && types[cluster.ConsumerType]},
	}, rows, end)
}

func (g groupTool) describeConsumerOffsets(name string, all cluster.Descriptions, partitions []cluster.GroupPartition) (err error) {
	if len(partitions) == 0 {
		return nil
	}
	verbose := g.set.Has("verbose")
	var committed kadm.OffsetResponses
	if verbose {
		committed, err = coordinatorretry.Retry(g.client, func() (kadm.OffsetResponses, error) { return kadm.NewClient(g.client).FetchOffsets(g.ctx, name) })
		if err != nil {
			return err
		}
	}
	// By member, those with the most partitions first; unassigned partitions come last.
	owner := func(p cluster.GroupPartition) (partitions int, id string) {
		if p.Member == nil {
			return 0, ""
		}
		return len(all.Assigned(name, *p.Member)), p.Member.MemberID
	}
	slices.SortStableFunc(partitions, func(a, b cluster.GroupPartition) int {
		ofA, idA := owner(a)
		ofB, idB := owner(b)
		return cmp.Or(cmp.Compare(ofB, ofA), cmp.Compare(idA, idB))
	})
	var rows [][]string
	for _, p := range partitions {
		leaderEpoch := "-"
		if o, ok := committed.Lookup(p.Partition.Topic, p.Partition.ID); ok && o.Err == nil && o.LeaderEpoch >= 0 {
			leaderEpoch = epochText(o.LeaderEpoch)
		}
		rows = append(rows, slices.Insert(offsetCells(name, p), 3, leaderEpoch))
	}
	g.printTable([]column{
		{"GROUP", 15, true, true}, {"TOPIC", 15, true, true}, {"PARTITION", 10, false, true}, {"LEADER-EPOCH", 15, false, verbose},
		{"CURRENT-OFFSET", 15, false, true}, {"LOG-END-OFFSET", 15, false, true}, {"LAG", 15, false, true},
		{"CONSUMER-ID", 15, true, true}, {"HOST", 15, true, true}, {"CLIENT-ID", 0, false, true},
	}, rows, "")
	return nil
}
