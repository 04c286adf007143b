package native

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/diagnose/warning"
	"barnabas/tools/internal/reassignment"
)

func topicAlter() *cli.Command {
	return command{
		name: "alter", usage: "change configs, partitions and the replication factor of a topic", arguments: "TOPIC", minArgs: 1, maxArgs: 1,
		alters: true, warns: true, mayWait: true,
		help: `Changes a topic, and shows the old and new values. All changes are validated first; if one is invalid, none is made. With --dry-run the brokers only validate the change.

Adding partitions changes the partition of keyed records. A new replication factor starts a reassignment, which adds or removes followers so that racks and brokers stay even, and never changes the preferred leader; 'barnabas reassign watch' shows its progress.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).

    barnabas topic alter orders --config retention.ms=86400000 --delete-config segment.bytes
    barnabas topic alter orders --replication-factor 3 --dry-run`,
		flags: append([]cli.Flag{
			many("config", "config to set, as `NAME=VALUE` (repeatable)"),
			many("delete-config", "`NAME` of a config override to remove (repeatable)"),
			&cli.IntFlag{Name: "partitions", Usage: "new total number of partitions"},
			&cli.IntFlag{Name: "replication-factor", Usage: "new number of replicas per partition"},
		}, factorFlags()...),
		run: alterTopic,
	}.build()
}

func alterTopic(c *call) (document, error) {
	name := c.Args().First()
	set, err := parseConfigs(c.values("config"))
	if err != nil {
		return nil, err
	}
	remove := c.values("delete-config")
	if len(set)+len(remove) == 0 && !c.IsSet("partitions") && !c.IsSet("replication-factor") {
		return nil, wrongUsage("one of --config, --delete-config, --partitions and --replication-factor is required")
	}
	var partitions, factor int32 // 0: unchanged
	if c.IsSet("partitions") {
		if partitions, err = positive(c, "partitions", 1<<31-1); err != nil {
			return nil, err
		}
	}
	if c.IsSet("replication-factor") {
		if factor, err = positive(c, "replication-factor", 1<<15-1); err != nil {
			return nil, err
		}
	}
	if factor == 0 && c.waits() {
		return nil, wrongUsage("--throttle and --wait need --replication-factor")
	}
	return c.alterTopic(name, set, remove, partitions, factor)
}

func factorFlags() []cli.Flag {
	return []cli.Flag{throttleFlag(), &cli.BoolFlag{Name: "wait", Usage: "wait for the reassignment to complete"},
		&cli.BoolFlag{Name: "additional", Usage: "with --throttle: start even if other reassignments are running, and throttle them too"}}
}

// alterTopic leaves the partitions or the factor unchanged if it is 0.
func (c *call) alterTopic(name string, set []cluster.Setting, remove []string, partitions, factor int32) (document, error) {
	if _, err := c.rate(); err != nil {
		return nil, err
	}
	if err := c.requireTopics([]string{name}); err != nil {
		return nil, err
	}
	topics, err := c.cluster.Topics(c.ctx, []string{name})
	if err != nil {
		return nil, err
	}
	return c.validated(name, func(d *changes) error {
		a := alteration{call: c, topic: topics[0], changes: d}
		var failures []error
		if len(set)+len(remove) > 0 {
			failures = append(failures, a.configs(set, remove, int(factor)))
		}
		if partitions > 0 {
			failures = append(failures, a.partitions(partitions))
		}
		if factor > 0 {
			failures = append(failures, a.factor(int(factor)))
		}
		return exitOfFirst(failures)
	})
}

// alteration is one run of topic alter.
type alteration struct {
	*call
	topic   cluster.Topic
	changes *changes

	partitionCount int // partitions, if this command has added some
}

func (a alteration) result(action, what string, from, to *string, err error) error {
	return a.changes.result(change{Kind: "topic", Name: a.topic.Name, Action: action, What: what, From: from, To: to}, err)
}

// configs changes the topic's configs, all or none. factor is the new replication factor, or 0.
func (a *alteration) configs(set []cluster.Setting, remove []string, factor int) error {
	own := map[string]*string{}
	for _, s := range a.topic.Overrides {
		own[s.Name] = &s.Value
	}
	err := a.cluster.AlterTopicConfig(a.ctx, a.topic.Name, set, remove, a.changes.DryRun)
	if err == nil && a.changes.DryRun {
		t := a.topic
		t.ReplicationFactor = cmp.Or(factor, t.ReplicationFactor)
		a.warnings = append(a.warnings, warning.TopicConfigs(a.ctx, a.cluster, t, set, remove)...)
	}
	for _, s := range set {
		if s.Name == "min.insync.replicas" { // for the warnings of a new factor
			a.topic.MinISR, _ = strconv.Atoi(s.Value)
		}
		_ = a.result("set", s.Name, own[s.Name], &s.Value, err)
	}
	var kept map[string]error
	if err == nil && !a.changes.DryRun {
		kept = a.keptByMirror(a.topic.Name, remove)
	}
	first := err
	for _, name := range remove {
		first = cmp.Or(first, a.result("remove", name, own[name], nil, cmp.Or(err, kept[name])))
	}
	return first
}

// keptByMirror returns an error for each removed override that a mirror's copy still has. The
// brokers keep those that guard its records, and report success for the sake of tools like Terraform.
func (c *call) keptByMirror(topic string, removed []string) map[string]error {
	if len(removed) == 0 {
		return nil
	}
	topics, err := c.cluster.Topics(c.ctx, []string{topic})
	if err != nil || len(topics) != 1 {
		return nil
	}
	mirrored, err := c.cluster.MirrorsOf(c.ctx, topics)
	if err != nil || mirrored[topic] == nil {
		return nil
	}
	return keptOverrides(topics[0], removed)
}

func keptOverrides(t cluster.Topic, removed []string) map[string]error {
	kept := map[string]error{}
	for _, s := range t.Overrides {
		if slices.Contains(removed, s.Name) {
			kept[s.Name] = fmt.Errorf("topic %s is a mirror's copy and keeps %s=%s; change the config at the source", t.Name, s.Name, s.Value)
		}
	}
	return kept
}

func (a *alteration) partitions(n int32) error {
	err := a.cluster.Enlarge(a.ctx, []cluster.Enlargement{{Topic: a.topic.Name, Count: n}}, a.changes.DryRun)
	if a.changes.DryRun {
		a.warnings = append(a.warnings, warning.AddPartitions(a.topic.Name)...)
		a.warnings = append(a.warnings, warning.NewPartitions(a.ctx, a.cluster, a.topic.ReplicationFactor)...)
	} else if err == nil {
		a.partitionCount = int(n)
	}
	return a.result("set", "partitions", newText("%d", len(a.topic.Partitions)), newText("%d", n), err)
}

// factor changes the topic's replication factor.
func (a alteration) factor(n int) error {
	refused := func(err error) error {
		return a.result("set", "replication factor", newText("%d", a.topic.ReplicationFactor), newText("%d", n), err)
	}
	w, err := a.world()
	if err != nil {
		return refused(err)
	}
	targets, err := w.Factor(n)
	if err != nil {
		return refused(err)
	}
	k := factorWork(w, targets, n)
	targets = k.All()
	if len(targets) == 0 {
		return nil
	}
	failed, err := a.reassignFactor(w, k)
	if err != nil {
		return refused(err)
	}
	var first error
	origin := reassignment.Origin(w, targets)
	for _, p := range targets.Partitions() {
		first = cmp.Or(first, a.result("set", "replicas of "+strconv.Itoa(int(p.ID)), newText("%s", ids(origin[p])), newText("%s", ids(targets[p])), failed[p]))
	}
	return first
}

// factorWork joins the running reassignments that give the selected partitions n replicas.
func factorWork(w *cluster.World, targets plan.Assignment, n int) reassignment.Work {
	return reassignment.WorkOf(w.Moving, targets, func(p plan.Partition, m cluster.Move) bool {
		return w.Moves(p) && len(m.Target()) == n && len(m.Origin()) != n
	})
}

// reassignFactor starts the reassignment of a new factor, and waits for it on request.
func (a alteration) reassignFactor(w *cluster.World, k reassignment.Work) (failed map[plan.Partition]error, _ error) {
	if a.IsSet("throttle") && k.Others > 0 && !a.Bool("additional") {
		return nil, errors.New("other reassignments are running; with --additional they are throttled too")
	}
	if !a.changes.DryRun {
		return a.reassign(w, k)
	}
	if len(k.Start) > 0 {
		a.noteMeasure(a.measure(w, k.Start))
	}
	a.warnings = append(a.warnings, warning.Replicas(w, k.Start, []cluster.Topic{a.topic})...)
	return a.cluster.Reassign(a.ctx, nil, k.Start) // such a request only checks that this client may reassign
}

// world returns the cluster to plan on. It waits for partitions that were just added: a broker's
// metadata may lag behind the controller's response.
func (a alteration) world() (*cluster.World, error) {
	const pause = 50 * time.Millisecond
	for {
		w, err := a.cluster.World(a.ctx)
		if err != nil {
			return nil, err
		}
		w.World.Moves = func(p plan.Partition) bool { return p.Topic == a.topic.Name }
		listed := 0
		for _, p := range w.Partitions {
			if p.Topic == a.topic.Name {
				listed++
			}
		}
		// A topic without partitions would look as if it had the factor already.
		if listed >= max(1, a.partitionCount) {
			return w, nil
		}
		select {
		case <-time.After(pause):
		case <-a.ctx.Done():
			return nil, fmt.Errorf("waiting for the new partitions: %w", a.ctx.Err())
		}
	}
}

func topicFactor() *cli.Command {
	return command{
		name: "rf", usage: "change the replication factor of a topic", arguments: "TOPIC N", minArgs: 2, maxArgs: 2,
		alters: true, warns: true, mayWait: true,
		help: `Starts the reassignment that 'barnabas plan rf' shows. Followers are added or removed so that racks and brokers stay even. The preferred leader does not change. 'barnabas reassign watch' shows the progress. Partitions that already have N replicas are skipped. A repeated command joins the running reassignments; with --wait or --throttle it exits with 0 only when they are complete. It refuses partitions that are being reassigned to another factor, and removing replicas from under-replicated partitions.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).

    barnabas topic rf orders 3 --dry-run
    barnabas topic rf orders 3 --throttle 50MB/s`,
		flags: factorFlags(),
		run: func(c *call) (document, error) {
			name := c.Args().First()
			n, err := strconv.ParseInt(c.Args().Get(1), 10, 16)
			if err != nil || n < 1 {
				return nil, wrongUsage("the replication factor %q is not a number from 1 to 32767", c.Args().Get(1))
			}
			return c.alterTopic(name, nil, nil, 0, int32(n))
		},
	}.build()
}
