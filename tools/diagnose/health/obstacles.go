package health

import (
	"fmt"
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// obstacles are what holds a consumer group back through no fault of its consumers.
type obstacles struct {
	damaged   map[plan.Partition][]extension.DamagedRange // on the leader, or in the remote store
	localFrom map[plan.Partition]int64                    // where the leader cannot read the remote store
	throttled map[string][]*clients.Client                // by group
}

func obstaclesOf(s *cluster.Snapshot) obstacles {
	o := obstacles{map[plan.Partition][]extension.DamagedRange{}, map[plan.Partition]int64{}, map[string][]*clients.Client{}}
	eachScrubber(s, func(id int32, status *extension.StorageStatus) {
		for _, r := range status.Ranges {
			if p := (plan.Partition{Topic: r.Topic, ID: r.Partition}); r.NoCopy || s.Views[id].Leaders[p].Leader == id {
				o.damaged[p] = append(o.damaged[p], r)
			}
		}
	})
	eachTiering(s, func(_ int32, t *extension.Tiering) {
		for _, r := range t.Replicas {
			if r.Leader && (t.StoreFailure != nil || t.MetadataFailure != nil || t.WrongStore != "") {
				o.localFrom[plan.Partition{Topic: r.Topic, ID: r.Partition}] = r.LocalStart
			}
		}
	})
	if s.Clients == nil {
		return o
	}
	for _, c := range s.Clients.Clients {
		if c.Has(clients.Throttled) && c.Recent.ThrottleMs > 0 && c.Throttling.Detail != "producer_byte_rate" {
			for _, group := range c.Groups {
				o.throttled[group] = append(o.throttled[group], c)
			}
		}
	}
	return o
}

// at returns why the group's next record cannot be fetched, or "".
func (o obstacles) at(p cluster.GroupPartition) string {
	for _, r := range o.damaged[p.Partition] {
		if r.From <= p.Current && p.Current < r.To {
			return fmt.Sprintf("the damaged offsets %s of %v", r.Offsets(), p.Partition)
		}
	}
	if p.Current >= 0 && p.Current < o.localFrom[p.Partition] {
		return fmt.Sprintf("offset %d of %v, which is only in the failing remote store", p.Current, p.Partition)
	}
	return ""
}

// unreadable blames the partitions whose next record cannot be fetched, and reports whether there
// are any.
func (o obstacles) unreadable(f *finding.Finding, partitions []cluster.GroupPartition) bool {
	var texts []string
	for _, p := range partitions {
		if text := o.at(p); text != "" {
			texts, f.Cause = append(texts, text), append(f.Cause, subjectOf(p.Partition))
		}
	}
	if texts != nil {
		f.Summary, f.Advice = f.Summary+". It waits at "+phrase.FirstFew(texts, 3), remedyOf("group_waiting")
	}
	return texts != nil
}

// explain adds the obstacles of a group that is stalled on these partitions.
func (o obstacles) explain(f *finding.Finding, group string, stalled []cluster.GroupPartition) {
	if o.unreadable(f, stalled) {
		if len(f.Cause) < len(stalled) {
			f.Cause, f.Advice = append(f.Cause, finding.Group(group)), f.Advice+". For its other partitions, "+remedyOf(f.Rule)
		}
		return
	}
	for _, p := range stalled {
		// A consumer that commits rarely may have reached damage beyond its committed offset.
		if at := slices.IndexFunc(o.damaged[p.Partition], func(r extension.DamagedRange) bool { return r.From > p.Current }); at >= 0 {
			f.Summary += fmt.Sprintf(". It may have reached the damaged offsets %s of %v", o.damaged[p.Partition][at].Offsets(), p.Partition)
			f.Advice = "fix the damage first. If the group stays stalled, " + remedyOf(f.Rule)
			return
		}
	}
	o.quota(f, group)
}

// beforeFirstCommit blames what can hold back a group whose position is unknown, and reports
// whether there is anything.
func (o obstacles) beforeFirstCommit(f *finding.Finding, group string, partitions []cluster.GroupPartition) bool {
	for _, p := range partitions {
		if p.Current < 0 && o.localFrom[p.Partition] > 0 {
			f.Summary = fmt.Sprintf("group %s has not committed, and may wait for the failing remote store: it does if it reads %v below offset %d",
				group, p.Partition, o.localFrom[p.Partition])
			f.Cause = append(f.Cause, subjectOf(p.Partition))
			return true
		}
	}
	return o.quota(f, group)
}

// quota blames the group's clients whose reads are throttled, and reports whether there are any.
func (o obstacles) quota(f *finding.Finding, group string) bool {
	var names []string
	for _, c := range o.throttled[clients.Text(group)] {
		names, f.Cause = append(names, c.Name()), append(f.Cause, finding.ClientOf(c.ID, c.Principal, c.Host))
	}
	if names != nil {
		f.Summary += ". A quota throttles its client " + phrase.FirstFew(names, 3)
		f.Advice = "raise the quota; more consumers with the same principal and client id would only share it"
	}
	return names != nil
}
