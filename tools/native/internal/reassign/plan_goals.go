package reassign

import (
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

// goal is the purpose of a plan, and a subcommand of plan.
type goal struct {
	name, usage, arguments string
	minArgs, maxArgs       int
	help                   string
	flags                  []cli.Flag
	plan                   func(c *command.Call, w *cluster.World) (plan.Assignment, error)
}

var goals = []goal{
	{"drain", "reassign all replicas off brokers", "BROKER...", 1, -1,
		"The brokers may be down. Their replicas go to the other brokers, or to those in --to. No other replica moves.",
		[]cli.Flag{TargetsFlag()},
		PlanDrain},
	{"replace", "replace one broker with another", "OLD NEW", 2, 2,
		"The old broker may be down. The new one takes its position in each replica list, and so its preferred leaderships.", nil,
		func(c *command.Call, w *cluster.World) (plan.Assignment, error) {
			old, err := input.BrokerID(c.Args().Get(0))
			if err != nil {
				return nil, err
			}
			by, err := aliveIDs(w, c.Args().Slice()[1:])
			if err != nil {
				return nil, err
			}
			return w.Placement().Replace(old, by[0])
		}},
	{"fill", "reassign replicas to new brokers", "BROKER...", 1, -1,
		"Replicas move from the brokers with the most until the counts are even. No replica moves between the other brokers.", nil,
		func(c *command.Call, w *cluster.World) (plan.Assignment, error) {
			ids, err := aliveIDs(w, c.Args().Slice())
			if err != nil {
				return nil, err
			}
			return w.Placement().Fill(ids)
		}},
	{"rf", "change the replication factor of topics", "N", 1, 1, "Followers are added or removed so that racks " +
		"and brokers stay even. The preferred leader does not change.", nil,
		func(c *command.Call, w *cluster.World) (plan.Assignment, error) {
			n, err := strconv.ParseInt(c.Args().First(), 10, 16)
			if err != nil || n < 1 {
				return nil, command.UsageErrorf("the replication factor %q is not a number from 1 to 32767", c.Args().First())
			}
			if !input.Scoped(c) {
				return nil, command.UsageErrorf("--topic or --match is required")
			}
			to, err := w.Factor(int(n))
			return w.Placement().Changes(to), err
		}},
	{"racks", "spread the replicas of partitions over the racks", "", 0, 0, "Reassigns only partitions with more replicas in one rack than necessary.", nil,
		func(c *command.Call, w *cluster.World) (plan.Assignment, error) { return w.Placement().SpreadRacks() }},
	{"spread", "balance replicas, bytes and leaders", "", 0, 0, "Spreads each partition over the racks, then balances replicas, bytes and " +
		"leaders, also for the time when a broker is stopped, and copies few bytes. Plans for single topics are parts of one plan for all. " +
		"kafka-reassign-partitions --generate proposes the same plan.", nil,
		func(c *command.Call, w *cluster.World) (plan.Assignment, error) { return w.Placement().Spread() }},
	{"leaders", "balance preferred leaders", "", 0, 0, "Changes only the order of replicas, which also decides where a stopped broker's leaderships go. No data moves.", nil,
		func(c *command.Call, w *cluster.World) (plan.Assignment, error) { return w.Placement().EvenLeaders() }},
	{"bytes", "balance disk usage", "", 0, 0, "Moves replicas from the fullest brokers to the emptiest, " +
		"whatever that does to their numbers of replicas. Differences under 5% of the mean are ignored.", nil,
		func(c *command.Call, w *cluster.World) (plan.Assignment, error) { return w.Placement().EvenBytes() }},
}

const planFields = `Fields: goal, partitions (what kafka-reassign-partitions and 'barnabas reassign run' read), moves (topic, partition, from, to, bytes, preferred_leader_from, preferred_leader_to), brokers (broker, rack, replicas, preferred_leaders, bytes: each before and after; bytes_in, bytes_out, free_bytes, free_bytes_after), replicas_moved, bytes_moved, preferred_leaders_changed, partitions_crowded_in_racks (before and after), smallest_isr, smallest_isr_partition, measure (before and after (below_min_isr_after_rack_loss, crowded_in_racks, unknown_racks, most_leaders_after_a_stop; replicas, bytes, preferred_leaders: each the least and most of a broker), bytes_copied, rate_bytes_per_second, seconds_at_rate, overfull_brokers), warnings, notes, rollback (the plan that undoes it).

    barnabas plan drain 3 --save moves.json --rollback back.json
    barnabas plan spread -o json | barnabas reassign run - --throttle 50MB/s`

// Scope are the flags that limit a plan to some topics.
func Scope() []cli.Flag {
	return []cli.Flag{
		command.RepeatedFlag("topic", "reassign only partitions of `TOPIC` (repeatable)"),
		input.MatchFlag(),
	}
}

func PlanFiles() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "save", Usage: "write the plan to a new `FILE`"},
		&cli.StringFlag{Name: "rollback", Usage: "write the rollback plan to a new `FILE`"},
	}
}

func estimateFlag() cli.Flag {
	flag := input.RateFlag("estimate the time for a throttle of `RATE`")
	flag.DefaultText = "50MB/s"
	return flag
}

func (g goal) command(run func(*command.Call) (*PlanDocument, error)) *cli.Command {
	return command.Spec{
		Name: g.name, Usage: g.usage, Arguments: g.arguments, MinArgs: g.minArgs, MaxArgs: g.maxArgs,
		Help: g.help + " Nothing is changed; 'barnabas reassign run' executes a plan. The same cluster state gives the same plan. " +
			"It starts from the targets of running reassignments. A broker that is down or drained gets no replica, " +
			"and one that is down keeps its own unless it is drained or replaced.\n\n" + planFields,
		Flags: slices.Concat(g.flags, Scope(), PlanFiles(), []cli.Flag{estimateFlag()}),
		Run: func(c *command.Call) (output.Document, error) {
			d, err := run(c)
			if err != nil {
				return nil, err
			}
			return d, d.Files(c, false)
		},
	}.Build()
}

// showPlan computes a plan, and prints the warnings that running it would give.
func showPlan(c *command.Call, name string, of func(c *command.Call, w *cluster.World) (plan.Assignment, error)) (*PlanDocument, error) {
	d, w, to, err := MakePlan(c, name, of)
	if err != nil {
		return nil, err
	}
	c.ShowWarnings(ReplicaWarnings(c, w, to))
	return d, nil
}

func PlanCommand() *cli.Command {
	var commands []*cli.Command
	for _, g := range goals {
		commands = append(commands, g.command(func(c *command.Call) (*PlanDocument, error) { return showPlan(c, g.name, g.plan) }))
	}
	commands = append(commands, showGoal.command(planShow))
	c := command.Parent("plan", "plan reassignments: drain, replace, fill, spread and more", commands...)
	return command.Like(c, kafkaReassignPartitions)
}

// MakePlan computes a plan for the selected topics.
func MakePlan(c *command.Call, name string, of func(c *command.Call, w *cluster.World) (plan.Assignment, error)) (*PlanDocument, *cluster.World, plan.Assignment, error) {
	if _, err := input.TopicPattern(c); err != nil {
		return nil, nil, nil, err
	}
	if topics := c.Values("topic"); len(topics) > 0 {
		if err := c.RequireTopics(topics); err != nil {
			return nil, nil, nil, err
		}
	}
	if _, err := input.Rate(c); err != nil {
		return nil, nil, nil, err
	}
	w, err := SelectedWorld(c)
	if err != nil {
		return nil, nil, nil, err
	}
	to, err := of(c, w)
	if err != nil {
		return nil, nil, nil, err
	}
	name = strings.TrimSpace(name + " " + strings.Join(c.Args().Slice(), " "))
	return PlanOf(name, w, to, Measure(c, w, to)), w, to, nil
}

// SelectedWorld reads the cluster, and limits plans to the topics of --topic and --match.
func SelectedWorld(c *command.Call) (*cluster.World, error) {
	pattern, err := input.TopicPattern(c)
	if err != nil {
		return nil, err
	}
	w, err := c.Cluster.World(c.Ctx)
	if err != nil || !input.Scoped(c) {
		return w, err
	}
	topics, matches := c.Values("topic"), c.IsSet("match")
	w.Moves = func(p plan.Partition) bool {
		return slices.Contains(topics, p.Topic) || matches && pattern.MatchString(p.Topic)
	}
	return w, nil
}

// aliveIDs parses the ids of brokers that will get replicas, and so must be registered.
func aliveIDs(w *cluster.World, texts []string) ([]int32, error) {
	list, err := orderedIDs(texts)
	if err != nil {
		return nil, err
	}
	return list, reassignment.CheckAlive(w, list...)
}

func orderedIDs(texts []string) (list []int32, _ error) {
	for _, text := range texts {
		id, err := input.BrokerID(strings.TrimSpace(text))
		if err != nil {
			return nil, err
		}
		list = append(list, id)
	}
	return list, nil
}

// BrokerIDs parses ids that are separated by spaces or commas, and returns each once, in order.
func BrokerIDs(args []string) ([]int32, error) {
	list, err := orderedIDs(strings.Fields(strings.ReplaceAll(strings.Join(args, " "), ",", " ")))
	slices.Sort(list)
	return slices.Compact(list), err
}

// BrokerArguments parses the arguments of a command that takes at least one broker.
func BrokerArguments(c *command.Call) ([]int32, error) {
	list, err := BrokerIDs(c.Args().Slice())
	if err == nil && len(list) == 0 {
		return nil, command.UsageErrorf("a broker id is required")
	}
	return list, err
}

// DrainArguments returns the drain that the arguments and --to describe.
func DrainArguments(c *command.Call) (d reassignment.Drain, err error) {
	d.Brokers, err = BrokerArguments(c)
	if err == nil && c.IsSet("to") {
		d.To, err = orderedIDs(strings.Split(c.String("to"), ","))
	}
	return d, err
}

func PlanDrain(c *command.Call, w *cluster.World) (plan.Assignment, error) {
	d, err := DrainArguments(c)
	if err != nil {
		return nil, err
	}
	return d.Plan(w)
}
