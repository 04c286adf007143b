package native

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/diagnose/warning"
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
	for _, name := range remove {
		_ = a.result("remove", name, own[name], nil, err)
	}
	return err
}

func (a *alteration) partitions(n int32) error {
	err := a.cluster.Enlarge(a.ctx, []cluster.Enlargement{{Topic: a.topic.Name, Count: n}}, a.changes.DryRun)
	if a.changes.DryRun {
		a.warnings = append(a.warnings, warning.AddPartitions(a.topic.Name)...)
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
	w, now, err := a.world()
	if err != nil {
		return refused(err)
	}
	targets, err := w.Factor(n)
	if err != nil {
		return refused(err)
	}
	if len(targets) == 0 {
		return nil
	}
	failed, err := a.reassign(w, targets)
	if err != nil {
		return refused(err)
	}
	var first error
	for _, p := range targets.Partitions() {
		first = cmp.Or(first, a.result("set", "replicas of "+strconv.Itoa(int(p.ID)), newText("%s", ids(now[p])), newText("%s", ids(targets[p])), failed[p]))
	}
	return first
}

// reassign starts the reassignment of a new factor, and waits for it on request.
func (a alteration) reassign(w *cluster.World, targets plan.Assignment) (failed map[plan.Partition]error, _ error) {
	rate, err := a.rate()
	switch {
	case err != nil:
		return nil, err
	case rate >= 0 && len(w.Moving) > 0 && !a.Bool("additional"):
		return nil, errors.New("other reassignments are running; with --additional they are throttled too")
	case a.changes.DryRun:
		a.noteMeasure(a.measure(w, targets))
		a.warnings = append(a.warnings, warning.Replicas(w, targets, []cluster.Topic{a.topic})...)
		return a.cluster.Reassign(a.ctx, nil, targets) // such a request only checks that this client may reassign
	case rate < 0:
		failed, err = a.cluster.Reassign(a.ctx, targets.Partitions(), targets)
	default:
		var refused *cluster.RefusedError
		if _, err = a.startReassignments(targets, rate); errors.As(err, &refused) {
			failed, err = refused.Partitions, nil
		}
	}
	started := maps.Clone(targets)
	maps.DeleteFunc(started, func(p plan.Partition, _ []int32) bool { return failed[p] != nil })
	if err != nil || !a.waits() || len(started) == 0 {
		return failed, err
	}
	return failed, a.awaitReassignments(w, started, rate >= 0)
}

// world returns the cluster to plan on, and the topic's replicas in it. It waits for partitions
// that were just added: a broker's metadata may lag behind the controller's response.
func (a alteration) world() (*cluster.World, plan.Assignment, error) {
	const pause = 50 * time.Millisecond
	for {
		w, err := a.cluster.World(a.ctx)
		if err != nil {
			return nil, nil, err
		}
		w.World.Moves = func(p plan.Partition) bool { return p.Topic == a.topic.Name }
		now := plan.Assignment{}
		for _, p := range w.Partitions {
			if p.Topic == a.topic.Name {
				now[p.Partition] = p.Replicas
			}
		}
		if len(now) >= a.partitionCount {
			return w, now, nil
		}
		select {
		case <-time.After(pause):
		case <-a.ctx.Done():
			return nil, nil, fmt.Errorf("waiting for the new partitions: %w", a.ctx.Err())
		}
	}
}

func topicFactor() *cli.Command {
	return command{
		name: "rf", usage: "change the replication factor of a topic", arguments: "TOPIC N", minArgs: 2, maxArgs: 2,
		alters: true, warns: true, mayWait: true,
		help: `Starts the reassignment that 'barnabas plan rf' shows. Followers are added or removed so that racks and brokers stay even. The preferred leader does not change. 'barnabas reassign watch' shows the progress. Partitions that already have N replicas are skipped. It refuses partitions that are being reassigned, and removing replicas from under-replicated partitions.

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
