package differences

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/comparison"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/coordinatorretry"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

const Fields = "differences (kind, effect, topic, partition, group, text, may_be_intended, fix (name, flags, operands, source))"

// ReadSide reads some topics, the offsets of some groups, and the ACLs. What it cannot read is unknown.
func ReadSide(c *command.Call, topics, groups []string, shares map[string]bool) comparison.Side {
	s := comparison.Side{Topics: ReadComparedTopics(c, topics), Groups: map[string]comparison.Group{}, Access: ReadAccess(c)}
	committed, failed := Positions(c, groups, shares)
	for _, group := range groups {
		s.Groups[group] = comparison.Group{Err: failed[group]}
		for p, offset := range committed[group] {
			s.SetOffset(group, p.Topic, p.ID, offset)
		}
	}
	return s
}

func ReadComparedTopics(c *command.Call, names []string) map[string]comparison.Topic {
	visible, err := c.Cluster.TopicNames(c.Ctx)
	listed := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, found := slices.BinarySearch(visible, name)
		return !found
	})
	var described []cluster.Topic
	if len(listed) > 0 {
		described, err = c.Cluster.Topics(c.Ctx, listed)
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) { // offsets need no DescribeConfigs
		described, err = c.Cluster.AllTopics(c.Ctx)
		isListed := lists.Set(listed)
		described = slices.DeleteFunc(described, func(t cluster.Topic) bool { return !isListed[t.Name] })
	}
	if err == nil {
		err = errors.New("it does not exist, or this account may not describe it")
	}
	topics := map[string]comparison.Topic{}
	for _, name := range names {
		topics[name] = comparison.Topic{Err: err}
	}
	var partitions []plan.Partition
	for _, t := range described {
		for i := range int32(len(t.Partitions)) {
			partitions = append(partitions, plan.Partition{Topic: t.Name, ID: i})
		}
	}
	start, end := offsetsOrUnknown(c, partitions, cluster.Earliest), offsetsOrUnknown(c, partitions, cluster.Latest)
	for _, t := range described {
		to := comparison.Topic{Configs: t.Settings}
		for i := range int32(len(t.Partitions)) {
			p := plan.Partition{Topic: t.Name, ID: i}
			to.Partitions = append(to.Partitions, comparison.Range{Start: start(p), End: end(p)})
		}
		topics[t.Name] = to
	}
	return topics
}

// offsetsOrUnknown lists offsets. Its result returns -1 for one that could not be read.
func offsetsOrUnknown(c *command.Call, partitions []plan.Partition, timestamp int64) func(plan.Partition) int64 {
	offsets, _, _ := c.Cluster.Offsets(c.Ctx, partitions, timestamp)
	return func(p plan.Partition) int64 {
		if offset, found := offsets[p]; found {
			return offset
		}
		return -1
	}
}

func ReadAccess(c *command.Call) (a comparison.Access) {
	a.ACLs, a.Err = c.Cluster.ACLs(c.Ctx, acl.Filter{Resource: kmsg.ACLResourceTypeAny, Type: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny})
	if errors.Is(a.Err, kerr.SecurityDisabled) {
		return comparison.Access{NoAuthorizer: true}
	}
	if policy, err := c.Cluster.ACLPolicy(c.Ctx); err == nil && policy.UnlistedKnown {
		a.AllowUnlisted = &policy.AllowUnlisted
	}
	return a
}

func ReadUsers(c *command.Call) comparison.Users {
	described, err := c.Cluster.Users(c.Ctx)
	users := comparison.Users{Err: err, Mechanisms: map[string][]string{}}
	for _, u := range described {
		for _, credential := range u.Credentials {
			users.Mechanisms[u.User] = append(users.Mechanisms[u.User], credential.Mechanism.String())
		}
	}
	return users
}

var effectLabels = map[comparison.Effect]string{
	comparison.Skips: "Skips records", comparison.Resets: "Skips or repeats records", comparison.Repeats: "Repeats records",
	comparison.DropsLetters: "Drops dead records",
	comparison.Opens:        "More access", comparison.Closes: "Less access", comparison.Unknown: "Unknown", comparison.Harmless: "Differs",
}

// shownDifferences limits the lines for each effect.
const shownDifferences = 10

// Show prints a comparison with original, such as "the source", if there was one.
func Show(w io.Writer, here health.Connection, original string, all comparison.Differences) {
	if all == nil {
		return
	} else if len(all) == 0 {
		fmt.Fprintf(w, "Compared with %s: offsets, group offsets, configs and read access agree.\n", original)
		return
	}
	fmt.Fprintf(w, "Compared with %s:\n", original)
	listDifferences(w, here, all)
}

// ShowMissing prints what the source's applications would lack here, if there is anything.
func ShowMissing(w io.Writer, here health.Connection, all comparison.Differences) {
	if len(all) > 0 {
		fmt.Fprintln(w, "Missing here for the source's applications:")
		listDifferences(w, here, all)
	}
}

// fixLine returns the command of a fix, for this cluster or for the source.
func fixLine(here health.Connection, f *comparison.Fix) string {
	if f.Source != "" {
		here = health.Connection{Bootstrap: f.Source}
	}
	return here.Command(f.Name, f.Flags, f.Operands...)
}

func listDifferences(w io.Writer, here health.Connection, all comparison.Differences) {
	seen := map[comparison.Effect]int{}
	for _, d := range all {
		if seen[d.Effect]++; seen[d.Effect] <= shownDifferences {
			showDifference(w, here, d)
		} else if seen[d.Effect] == shownDifferences+1 {
			fmt.Fprintf(w, "  %s: %d more, which -o json lists\n", effectLabels[d.Effect], len(all.With(d.Effect))-shownDifferences)
		}
	}
}

func showDifference(w io.Writer, here health.Connection, d comparison.Difference) {
	label := effectLabels[d.Effect]
	if d.MayBeIntended {
		label = "Note"
	}
	output.SafeLine(w, "  %s: %s", label, d.Text)
	if d.Fix != nil {
		output.SafeLine(w, "      %s", fixLine(here, d.Fix))
	}
}

// Verdict fails if records would be skipped or repeated, and is Incomplete if that is
// unknown. done says what has happened nevertheless, such as "the topics are restored".
func Verdict(done string, all comparison.Differences) error {
	if harmful := all.Harmful(); len(harmful) > 0 {
		return errors.New(done + ", but " + harmful[0].Text + output.AndMore(len(harmful)-1))
	}
	if slices.ContainsFunc(all.With(comparison.Unknown), func(d comparison.Difference) bool {
		return d.Kind == comparison.EndOffset || d.Kind == comparison.GroupOffset
	}) {
		return command.Incomplete
	}
	return nil
}

// Positions returns by group the committed offsets of consumer groups and the start offsets of share
// groups, and why those of some groups could not be read.
func Positions(c *command.Call, groups []string, shares map[string]bool) (map[string]map[plan.Partition]int64, map[string]error) {
	consumers := slices.DeleteFunc(slices.Clone(groups), func(group string) bool { return shares[group] })
	offsets, failed := c.Cluster.CommittedOfEach(c.Ctx, consumers)
	for _, group := range groups {
		if shares[group] {
			offsets[group], failed[group] = startOffsets(c, group)
		}
	}
	return offsets, failed
}

func startOffsets(c *command.Call, group string) (map[plan.Partition]int64, error) {
	req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}
	resp, err := coordinatorretry.Request(c.Ctx, c.Client, &req)
	if err != nil || len(resp.Groups) == 0 {
		return nil, err
	}
	offsets, err := mirrorstate.StartOffsets(resp.Groups[0])
	all := map[plan.Partition]int64{}
	for _, o := range offsets {
		if o.Offset >= 0 {
			all[plan.Partition{Topic: o.Topic, ID: o.Partition}] = o.Offset
		}
	}
	return all, err
}
