package elect

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/urfave/cli/v2"

	"barnabas/internal/base/lists"
	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

func Command() *cli.Command {
	c := command.Spec{
		Name: "elect", Usage: "run a preferred or unclean leader election", Arguments: "[TOPIC[:PARTITION,...]...]", MaxArgs: -1, Alters: true, Risky: true,
		Help: `Elects leaders for the given topics or partitions, or with --all for every partition. A partition may also be written as orders-3. The preferred (first) replica becomes leader if it is in the ISR. With --unclean a replica outside the ISR is elected if no ISR member is alive, and the records that it lacks are lost; this needs confirmation or --yes. Partitions whose leader does not change are not shown. With --dry-run, the field would_fail says why an election cannot succeed now; the exit code is 0 all the same. If ACLs may hide partitions from the user, --all covers the visible partitions and says so. It exits with 6 if the user has no rights on the cluster either.

` + command.ChangeFields + `

    barnabas elect --all
    barnabas elect orders:3 --unclean --dry-run`,
		Flags: []cli.Flag{input.MatchFlag(), &cli.BoolFlag{Name: "all", Usage: "all partitions"},
			&cli.BoolFlag{Name: "unclean", Usage: "elect a replica outside the ISR if no ISR member is alive; may lose records"}},
		Run: elect,
	}.Build()
	c.Category = command.Category
	return command.Like(c, kafkaLeaderElection)
}

func elect(c *command.Call) (output.Document, error) {
	kind, dry := cluster.ElectPreferred, c.Bool("dry-run")
	if c.Bool("unclean") {
		kind = cluster.ElectUnclean
	}
	if (c.NArg() > 0 || c.IsSet("match")) == c.Bool("all") {
		return nil, command.UsageErrorf("either topics or partitions, or --all, is required")
	}
	if kind == cluster.ElectUnclean {
		if err := c.Confirm("an unclean leader election, which may lose records,", "unclean"); err != nil {
			return nil, err
		}
	}
	topics, err := c.Cluster.AllTopics(c.Ctx)
	if err != nil {
		return nil, err
	}
	matched, err := input.WithMatches(c, nil, c.TopicNames)
	if err != nil {
		return nil, err
	}
	named := c.Args().Slice()
	for _, t := range topics {
		if _, matches := slices.BinarySearch(matched, t.Name); matches {
			for _, p := range t.Partitions { // by its name alone, topic a-1 would also select partition 1 of a
				named = append(named, fmt.Sprintf("%s:%d", t.Name, p.ID))
			}
		}
	}
	if len(named) == 0 && !c.Bool("all") {
		return nil, &cluster.NotFoundError{Kind: "topic", Name: matched[0]}
	}
	due, err := electable(topics, named, kind)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(due, func(e election) bool { return len(e.eligible) > 0 }); i >= 0 && dry {
		c.Note("Warning: %v has eligible leader replicas (%s). Starting one of those brokers loses no committed record.",
			due[i].partition, output.IDs(due[i].eligible))
	}
	if kind == cluster.ElectUnclean && len(due) > 0 && c.String("output") == "table" {
		c.Note("Warning: a leader from outside the ISR loses the acknowledged records that it lacks.")
	}
	d := &command.Changes{Version: documents.Version, DryRun: dry, Changes: []command.Change{}}
	var failed map[plan.Partition]error
	if !dry && len(due) > 0 {
		var list []plan.Partition
		for _, e := range due {
			list = append(list, e.partition)
		}
		if failed, err = reassignment.Elect(c.Ctx, c.Cluster, kind, list); err != nil {
			return nil, err
		}
	}
	if kind == cluster.ElectUnclean && !dry && len(due) > 0 {
		readElectedLeaders(c, due)
	}
	if kind == cluster.ElectPreferred && !dry && len(due) > 0 {
		maps.Copy(failed, undoneElections(c, due, failed))
	}
	var failures []error
	for _, e := range due {
		one := command.Change{Kind: "partition", Name: e.partition.String(), Action: "elect", What: "leader", From: e.from, To: e.to}
		if dry {
			one.WouldFail = e.obstacle
		}
		failures = append(failures, d.Result(one, failed[e.partition]))
	}
	// The check follows the election, so that a broker that hangs does not delay the election.
	seenAll := !c.Bool("all") || c.CheckAllTopicsSeen(topics, reassignment.HiddenFromElection)
	if len(due) == 0 && seenAll {
		c.Note("No partition needs this election.")
	}
	// A user that may elect keeps exit code 0, as scripts expect, although some topics are hidden.
	if len(due) == 0 && !seenAll && isDeniedTheCluster(c) {
		return d, command.Incomplete
	}
	return d, command.ExitOfFirst(failures)
}

// isDeniedTheCluster reports whether the user lacks Describe on the cluster, and so also Alter.
func isDeniedTheCluster(c *command.Call) bool {
	_, err := c.Cluster.Moves(c.Ctx)
	return errors.Is(err, kerr.ClusterAuthorizationFailed)
}

// readElectedLeaders fills in the leaders that the controller has chosen, where the metadata has them.
func readElectedLeaders(c *command.Call, due []election) {
	leaders := readLeaders(c)
	for i := range due {
		due[i].to = leaders[due[i].partition]
	}
}

// undoneElections returns the preferred elections whose new leader does not respond and has lost the
// leadership again. The controller elects a frozen broker until it has noticed the freeze.
func undoneElections(c *command.Call, due []election, failed map[plan.Partition]error) map[plan.Partition]error {
	elected := map[int32]bool{}
	for _, e := range due {
		if failed[e.partition] == nil {
			elected[e.preferred] = true
		}
	}
	silent := c.Cluster.SilentBrokers(c.Ctx, slices.Collect(maps.Keys(elected)))
	if len(silent) == 0 {
		return nil
	}
	if c.String("output") == "table" {
		c.Note("Warning: there is no response from the newly elected %s.", plan.BrokerList(silent))
	}
	// The brokers may only be out of this host's reach, so the metadata decides.
	leaders := readLeaders(c)
	undone := map[plan.Partition]error{}
	for _, e := range due {
		leader := leaders[e.partition]
		if failed[e.partition] == nil && slices.Contains(silent, e.preferred) && leader != nil && *leader != *e.to {
			undone[e.partition] = fmt.Errorf("broker %d was elected but does not respond, and broker %s leads now", e.preferred, *leader)
		}
	}
	return undone
}

// readLeaders returns the leaders as the changes show them. It is empty if the metadata cannot be read.
func readLeaders(c *command.Call) map[plan.Partition]*string {
	topics, _ := c.Cluster.AllTopics(c.Ctx) // the election's result is known without them
	leaders := map[plan.Partition]*string{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			if !p.Unavailable() {
				leaders[plan.Partition{Topic: t.Name, ID: p.ID}] = output.Textf("%d", p.Leader)
			}
		}
	}
	return leaders
}

// election is a change of leader. from is null if there is no leader, and to if the controller
// chooses.
type election struct {
	partition plan.Partition
	from, to  *string
	preferred int32   // of a preferred election
	eligible  []int32 // would lead without a loss
	obstacle  string  // why the election cannot succeed now, if the metadata shows that
}

// electable returns the partitions whose leader would change, among the named ones or all.
func electable(topics []cluster.Topic, args []string, kind cluster.ElectionType) ([]election, error) {
	named, partitions, err := cluster.ParseScope(args)
	if err != nil {
		return nil, err
	}
	missing := map[plan.Partition]bool{}
	for _, p := range partitions {
		missing[p] = true
	}
	isNamed, found := lists.Set(named), map[string]bool{}
	var due []election
	for _, t := range topics {
		for _, p := range t.Partitions {
			name := plan.Partition{Topic: t.Name, ID: p.ID}
			if len(args) > 0 && !missing[name] && !isNamed[t.Name] && !isNamed[name.String()] {
				continue
			}
			found[t.Name], found[name.String()] = true, true
			delete(missing, name)
			e := election{partition: name}
			if !p.Unavailable() {
				e.from = output.Textf("%d", p.Leader)
			}
			switch {
			case kind == cluster.ElectUnclean && p.Unavailable():
				e.eligible = p.Eligible
				if len(plan.Without(p.Replicas, p.Offline)) == 0 {
					e.obstacle = reassignment.NoReplicaOnline
				}
			case kind == cluster.ElectPreferred && p.Leader != p.Preferred():
				e.preferred = p.Preferred()
				e.to = output.Textf("%d", e.preferred)
				if !slices.Contains(plan.Without(p.ISR, p.Offline), p.Preferred()) {
					e.obstacle = reassignment.PreferredUnavailable
				}
			default:
				continue
			}
			due = append(due, e)
		}
	}
	for _, p := range partitions {
		if missing[p] {
			return nil, &cluster.NotFoundError{Kind: "partition", Name: p.String()}
		}
	}
	for _, name := range named {
		if found[name] {
			continue
		}
		kind := "topic"
		if at := strings.LastIndexByte(name, '-'); at > 0 {
			if _, err := strconv.ParseInt(name[at+1:], 10, 32); err == nil {
				kind = "topic or partition"
			}
		}
		return nil, &cluster.NotFoundError{Kind: kind, Name: fmt.Sprint(name)}
	}
	return due, nil
}
