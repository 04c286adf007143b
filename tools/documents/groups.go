package documents

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/internal/protocol/verdict"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/cluster/zkgroups"
	"barnabas/tools/diagnose/lag"
)

// Groups is the document of `group list`.
type Groups struct {
	Version    int     `json:"version"`
	Groups     []Group `json:"groups"`
	Incomplete *string `json:"incomplete"` // why groups are missing
}

// Group is a row of Groups.
type Group struct {
	Group   string `json:"group"`
	State   string `json:"state"`
	Type    string `json:"type"`
	Members *int64 `json:"members"`
	Topics  *int64 `json:"topics"`
	LagSum
	*queues.Counts // only of a share group
	GroupStatus
	Error *string `json:"error"`
}

// LagSum is a group's lag over its partitions.
type LagSum struct {
	Lag     *int64 `json:"lag"`                    // a lower bound unless Unknown is 0
	Unknown *int64 `json:"lag_unknown_partitions"` // which Lag leaves out
}

// LagSumOf sums the lags that are known.
func LagSumOf(partitions []cluster.GroupPartition) LagSum {
	sum := LagSum{Unknown: new(int64(cluster.UnknownLags(partitions)))}
	if total, ok := cluster.TotalLag(partitions); ok {
		sum.Lag = &total
	}
	return sum
}

// QueueCounts sums the records of a share group's partitions.
func QueueCounts(partitions []cluster.GroupPartition) *queues.Counts {
	if len(partitions) == 0 || partitions[0].Queue == nil {
		return &queues.Counts{}
	}
	sum := partitions[0].Queue.Counts()
	for _, p := range partitions[1:] {
		sum = sum.Plus(p.Queue.Counts())
	}
	return &sum
}

// GroupStatus is a group's verdict, as in the console and doctor.
type GroupStatus struct {
	Status  verdict.Status `json:"status"`
	Reason  string         `json:"reason"`
	Bad     bool           `json:"needs_attention"`
	CatchUp *int64         `json:"catch_up_seconds"`
}

// GroupStatusOf returns the verdict on a group.
func GroupStatusOf(g lag.Group) GroupStatus {
	v := lag.Judge(g)
	return GroupStatus{v.Status, v.Reason, v.Bad, KnownSeconds(v.CatchUp)}
}

func groupOf(g cluster.ListedGroup, described kadm.DescribedGroup, partitions []cluster.GroupPartition, failure error) Group {
	line := Group{Group: zkgroups.Name(g), State: cmp.Or(described.State, g.State), Type: g.Type}
	line.GroupStatus = GroupStatusOf(lag.Group{State: line.State, Partitions: partitions, Err: failure})
	if g.Type == queues.Type {
		line.Counts = QueueCounts(partitions)
	}
	if described.Err == nil && described.State != "" {
		line.Members = new(int64(len(described.Members)))
	}
	if failure != nil {
		line.Error = new(failure.Error())
		return line
	}
	topics := map[string]bool{}
	for _, p := range partitions {
		topics[p.Partition.Topic] = true
	}
	line.Topics, line.LagSum = new(int64(len(topics))), LagSumOf(partitions)
	return line
}

// GroupsOf lists all.Listed. missing is the reason why there may be more groups, or nil.
func GroupsOf(all zkgroups.Groups, missing error) *Groups {
	d := &Groups{Version: Version, Groups: []Group{}}
	if missing != nil {
		d.Incomplete = new(missing.Error())
	}
	for _, g := range all.Listed {
		d.Groups = append(d.Groups, groupOf(g, all.Described[g.Name], all.Partitions[g.Name], all.Failures[g.Name]))
	}
	return d
}
