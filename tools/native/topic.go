package native

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/base/units"
	"barnabas/internal/diagnose/finding"
	"barnabas/internal/diagnose/warning"
	"barnabas/internal/documents"
)

type topicsDocument documents.Topics

func (d *topicsDocument) show(w io.Writer) {
	rows := [][]string{{"TOPIC", "PARTITIONS", "REPLICATION", "UNDER-REPLICATED", "OFFLINE", "INTERNAL"}}
	for _, t := range d.Topics {
		internal := "-"
		if t.Internal {
			internal = "yes"
		}
		rows = append(rows, []string{t.Topic, strconv.Itoa(t.Partitions), strconv.Itoa(t.ReplicationFactor),
			strconv.Itoa(t.UnderReplicated), strconv.Itoa(t.Offline), internal})
	}
	columns(w, rows)
}

func topicList() *cli.Command {
	return command{
		name: "list", usage: "list topics with the state of their partitions", watchable: true,
		help: `Lists all topics by name.

Fields: topic, topic_id, internal, partitions, replication_factor, under_replicated_partitions, offline_partitions.

    barnabas topic list --match 'orders.*' -o json`,
		flags: []cli.Flag{
			matchFlag(),
			&cli.BoolFlag{Name: "exclude-internal", Usage: "exclude internal topics"},
		},
		run: func(c *call) (document, error) {
			pattern, err := c.topicPattern()
			if err != nil {
				return nil, err
			}
			topics, err := c.cluster.AllTopics(c.ctx)
			if err != nil {
				return nil, err
			}
			topics = slices.DeleteFunc(topics, func(t cluster.Topic) bool {
				return c.IsSet("match") && !pattern.MatchString(t.Name) || c.Bool("exclude-internal") && t.Internal
			})
			return (*topicsDocument)(documents.TopicsOf(topics)), nil
		},
	}.build()
}

type describedTopics struct {
	Version int              `json:"version"`
	Topics  []describedTopic `json:"topics"`
}

type describedTopic struct {
	Topic             string                 `json:"topic"`
	ID                string                 `json:"topic_id"`
	Internal          bool                   `json:"internal"`
	ReplicationFactor int                    `json:"replication_factor"`
	MinISR            int                    `json:"min_insync_replicas"`
	Configs           map[string]string      `json:"configs"` // overrides
	Partitions        []partitionLine        `json:"partitions"`
	Mirror            *documents.TopicMirror `json:"mirror,omitempty"`
	subjectFindings
}

type partitionLine struct {
	Partition   int32   `json:"partition"`
	Leader      *int64  `json:"leader"`
	LeaderEpoch *int64  `json:"leader_epoch"`
	Preferred   *int64  `json:"preferred_leader"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr"`
	Eligible    []int32 `json:"eligible_leader_replicas,omitempty"`
	Offline     []int32 `json:"offline_replicas"`
	Adding      []int32 `json:"adding_replicas"`
	Removing    []int32 `json:"removing_replicas"`
	Start       *int64  `json:"log_start_offset"`
	End         *int64  `json:"log_end_offset"`

	Remote *remoteLine `json:"remote,omitempty"`
}

func (d *describedTopics) show(w io.Writer) {
	for i, t := range d.Topics {
		if i > 0 {
			fmt.Fprintln(w)
		}
		var configs []string
		for _, name := range slices.Sorted(maps.Keys(t.Configs)) {
			configs = append(configs, name+"="+t.Configs[name])
		}
		safeLine(w, "Topic %s  id %s  replication factor %s  min.insync.replicas %s\nConfigs: %s\n",
			t.Topic, orDash(t.ID), strconv.Itoa(t.ReplicationFactor), strconv.Itoa(t.MinISR), orDash(strings.Join(configs, " ")))
		if m := t.Mirror; m != nil {
			safeLine(w, "Mirror: %s\n", m.Text())
		}
		rows := [][]string{{"PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "ADDING", "REMOVING", "LOG-START", "LOG-END"}}
		for _, p := range t.Partitions {
			rows = append(rows, []string{strconv.Itoa(int(p.Partition)), numberOrDash(p.Leader), numberOrDash(p.LeaderEpoch),
				ids(p.Replicas), ids(p.ISR), ids(p.Adding), ids(p.Removing), numberOrDash(p.Start), numberOrDash(p.End)})
		}
		columns(w, rows)
		for _, p := range t.Partitions {
			if len(p.Eligible) > 0 {
				safeLine(w, "Eligible leader replicas of partition %s: %s", strconv.Itoa(int(p.Partition)), ids(p.Eligible))
			}
		}
		t.showRemote(w)
		t.showFindings(w)
	}
}

func topicDescribe() *cli.Command {
	return command{
		name: "describe", usage: "show partitions, leaders, replicas, offsets and configs of topics", arguments: "TOPIC...", minArgs: 1, maxArgs: -1, watchable: true,
		help: `Describes the given topics, with the findings of doctor about them and their partitions. Findings do not change the exit code. For a topic whose deletion waits for a broker, it names that broker and exits with 3.

Fields of a topic: topic, topic_id, internal, replication_factor, min_insync_replicas, configs (overrides), partitions, ` + subjectFindingsFields + `.
Fields of a partition: partition, leader, leader_epoch, preferred_leader, replicas, isr, offline_replicas, adding_replicas, removing_replicas, log_start_offset, log_end_offset. Unknown values, such as the leader of an offline partition, are null.
A partition of a tiered topic also has ` + remoteFields + `. Apache Kafka reports only the two offsets, and the sizes need Describe on the cluster.
A mirrored topic also has mirror (name, state, ` + mirrorLagFields + `), with Describe on the cluster.

    barnabas topic describe orders payments
    barnabas topic describe orders -o json | jq '.topics[].partitions[] | select(.leader == null)'`,
		flags: []cli.Flag{noFindingsFlag()},
		run: func(c *call) (document, error) {
			names := c.Args().Slice()
			if err := c.requireTopics(names); err != nil {
				return nil, err
			}
			topics, err := c.cluster.Topics(c.ctx, names)
			if errors.Is(err, os.ErrDeadlineExceeded) { // brokers read a topic's configs from ZooKeeper
				err = c.diagnose(nil, nil, nil).explain(err)
			}
			if err != nil {
				return nil, err
			}
			var all []plan.Partition
			for _, t := range topics {
				for _, p := range t.Partitions {
					all = append(all, plan.Partition{Topic: t.Name, ID: p.ID})
				}
			}
			starts, err := c.offsetsInTime(all, cluster.Earliest)
			if err != nil {
				return nil, err
			}
			ends, err := c.offsetsInTime(all, cluster.Latest)
			if err != nil {
				return nil, err
			}
			d, tiers := &describedTopics{documents.Version, []describedTopic{}}, c.cluster.Tiers(c.ctx, topics)
			diagnosis := c.diagnose(slices.SortedFunc(maps.Keys(ends), plan.Partition.Compare), nil, nil)
			mirrored, _ := c.cluster.MirrorsOf(c.ctx, topics) // the findings report a failure
			for _, t := range topics {
				one := described(t, starts, ends, tiers)
				one.Mirror = documents.TopicMirrorOf(mirrored[t.Name], t.Name)
				one.subjectFindings = diagnosis.of(finding.Topic(t.Name))
				d.Topics = append(d.Topics, one)
			}
			return d, nil
		},
	}.build()
}

func described(t cluster.Topic, starts, ends map[plan.Partition]int64, tiers cluster.Tiers) describedTopic {
	d := describedTopic{Topic: t.Name, ID: t.ID, Internal: t.Internal, ReplicationFactor: t.ReplicationFactor,
		MinISR: t.MinISR, Configs: map[string]string{}, Partitions: []partitionLine{}}
	for _, s := range t.Overrides {
		d.Configs[s.Name] = s.Value
	}
	for _, p := range t.Partitions {
		line := partitionLine{Partition: p.ID, LeaderEpoch: documents.Known(int64(p.LeaderEpoch)), Preferred: documents.Known(int64(p.Preferred())),
			Replicas: documents.List(p.Replicas), ISR: documents.List(p.ISR), Eligible: p.Eligible, Offline: documents.List(p.Offline),
			Adding: documents.List(p.Adding), Removing: documents.List(p.Removing)}
		if !p.Unavailable() {
			line.Leader = documents.Known(int64(p.Leader))
		}
		key := plan.Partition{Topic: t.Name, ID: p.ID}
		if at, ok := starts[key]; ok {
			line.Start = &at
		}
		if at, ok := ends[key]; ok {
			line.End = &at
		}
		line.Remote = remoteOf(tiers, key)
		d.Partitions = append(d.Partitions, line)
	}
	return d
}

// requireTopics returns an error for the first topic that does not exist.
func (c *call) requireTopics(names []string) error {
	there, err := c.cluster.TopicNames(c.ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !slices.Contains(there, name) {
			return &cluster.NotFoundError{Kind: "topic", Name: name}
		}
	}
	return nil
}

// parseConfigs reads name=value arguments, and converts the units of configs.
func parseConfigs(given []string) ([]cluster.Setting, error) {
	var list []cluster.Setting
	for _, text := range given {
		name, value, ok := strings.Cut(text, "=")
		name = strings.TrimSpace(name)
		if !ok || name == "" {
			return nil, wrongUsage("%s is not of the form NAME=VALUE", text)
		}
		value, err := units.ConfigValue(name, strings.TrimSpace(value))
		if err != nil {
			return nil, err // exits with 1, like a value that the brokers refuse
		}
		if slices.ContainsFunc(list, func(s cluster.Setting) bool { return s.Name == name && s.Value != value }) {
			return nil, wrongUsage("%s is given twice, with different values", name)
		}
		list = append(list, cluster.Setting{Name: name, Value: value})
	}
	return list, nil
}

func topicCreate() *cli.Command {
	return command{
		name: "create", usage: "create topics", arguments: "TOPIC...", minArgs: 1, maxArgs: -1, alters: true, warns: true,
		help: `Creates topics with the same options. Omitted options take the cluster's defaults. With --dry-run the controller only validates the request.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).

    barnabas topic create orders --partitions 12 --replication-factor 3 --config cleanup.policy=compact`,
		flags: []cli.Flag{
			&cli.IntFlag{Name: "partitions", Usage: "number of partitions", DefaultText: "num.partitions"},
			&cli.IntFlag{Name: "replication-factor", Usage: "replicas per partition", DefaultText: "default.replication.factor"},
			many("config", "topic config as `NAME=VALUE` (repeatable)"),
			&cli.BoolFlag{Name: "if-not-exists", Usage: "skip topics that already exist"},
		},
		run: func(c *call) (document, error) {
			own, err := parseConfigs(c.values("config"))
			if err != nil {
				return nil, err
			}
			spec := cluster.TopicSpec{Partitions: -1, ReplicationFactor: -1, Settings: own}
			if c.IsSet("partitions") {
				if spec.Partitions, err = positive(c, "partitions", 1<<31-1); err != nil {
					return nil, err
				}
			}
			if c.IsSet("replication-factor") {
				n, err := positive(c, "replication-factor", 1<<15-1)
				if err != nil {
					return nil, err
				}
				spec.ReplicationFactor = int16(n)
			}
			if err := distinctTopics(c.Args().Slice(), c.Bool("if-not-exists")); err != nil {
				return nil, err
			}
			return c.validated(c.Args().First(), func(d *changes) error {
				var failures []error
				for _, name := range c.Args().Slice() {
					spec.Name = name
					err := c.cluster.CreateTopic(c.ctx, spec, d.DryRun)
					if err == nil && d.DryRun && c.warnings == nil {
						c.warnings = append(warning.CreateTopic(c.ctx, c.cluster, spec, c.controllerID),
							warning.NewPartitions(c.ctx, c.cluster, int(spec.ReplicationFactor))...)
					}
					one := change{Kind: "topic", Name: name, Action: "create", What: layout(spec)}
					// --if-not-exists promises a topic that clients can use, which a waiting deletion prevents.
					if waiting := c.deletionBehind(name, err); waiting != nil {
						c.noteWaitingDeletion(*waiting)
					} else if errors.Is(err, kerr.TopicAlreadyExists) && c.Bool("if-not-exists") {
						one.Action, one.What, err = "leave", "already exists", nil
					}
					if cluster.IsUnreachable(err) {
						return err
					}
					failures = append(failures, d.result(one, err))
				}
				return exitOfFirst(failures)
			})
		},
	}.build()
}

func positive(c *call, option string, most int) (int32, error) {
	n := c.Int(option)
	if n < 1 || n > most {
		return 0, wrongUsage("--%s %d is not between 1 and %d", option, n, most)
	}
	return int32(n), nil
}

func layout(spec cluster.TopicSpec) string {
	part := func(n int, noun string) string {
		if n < 0 {
			return "default " + noun
		}
		return fmt.Sprintf("%s %d", noun, n)
	}
	return part(int(spec.Partitions), "partitions") + ", " + part(int(spec.ReplicationFactor), "replication factor")
}

func topicDelete() *cli.Command {
	return command{
		name: "delete", usage: "delete topics", arguments: "TOPIC...", minArgs: 1, maxArgs: -1, alters: true, risky: true,
		help: `Deletes the given topics; patterns are not supported. With --dry-run it shows each topic's size, groups, writers, readers, open transactions and last use; if a coordinator is down, it says that the groups are incomplete and exits with 6. If a topic does not exist, nothing is deleted, unless --if-exists is given. At a terminal the first name must be typed to confirm; otherwise --yes is required. If the cluster keeps a deleted topic for 'barnabas topic undelete', it says until when. If a broker with replicas is down, clients no longer see the topic, but its name stays taken until that broker starts; the command says so and exits with 0. The same holds for a topic that is being reassigned, which is deleted when the reassignment has ended; with --purge the command fails then, because nothing can be purged yet.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error, and waits_for_brokers or waits_for_reassignment if the deletion waits). With --dry-run also groups_incomplete and usage (topic, groups, last_write, last_read, observed_seconds, writers, readers, clients_incomplete, open_transactions, transactions_incomplete, kept (null if an undelete may not be possible)).

    barnabas topic delete orders --dry-run`,
		flags: []cli.Flag{
			&cli.BoolFlag{Name: "if-exists", Usage: "skip topics that do not exist"},
			&cli.BoolFlag{Name: "purge", Usage: "erase the topics at once, so that they cannot be undeleted"},
		},
		run: func(c *call) (document, error) {
			given := c.Args().Slice()
			names := slices.Clone(given)
			risk := "can be undone only while the cluster keeps the data"
			var kept *bool
			if c.Bool("purge") {
				risk, kept = irreversible, new(false)
			} else if c.Bool("dry-run") || c.asks() && isTerminal(c.App.Reader) {
				reasons := c.cluster.WhyNotKept(c.ctx, names)
				if len(reasons) == 0 {
					kept = new(true)
				}
				for _, reason := range reasons {
					c.note("An undelete may not be possible: %s.", reason)
				}
			}
			for _, name := range names {
				c.showWarnings(warning.DeleteTopic(name))
			}
			if err := c.confirmRisk("deleting "+strings.Join(names, ", "), risk, names[0]); err != nil {
				return nil, err
			}
			there, err := c.cluster.TopicNames(c.ctx)
			if err != nil {
				return nil, err
			}
			if c.Bool("if-exists") {
				names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(there, name) })
			}
			if err := c.requireTopics(names); err != nil {
				return nil, err
			}
			if c.Bool("dry-run") {
				return c.previewDeletion(names, kept)
			}
			d := &changes{documents.Version, false, []change{}}
			before, _ := c.cluster.DeletedTopics(c.ctx)
			stopped := c.replicasOnStoppedBrokers(names)
			var failures []error
			for _, name := range names {
				failures = append(failures, c.deleteTopic(d, name))
			}
			c.reportWaitingDeletions(d, given, stopped)
			return d, cmp.Or(c.afterDeletion(d, before), exitOfFirst(failures))
		},
	}.build()
}

// deleteTopic deletes a topic, and records the outcome in d.
func (c *call) deleteTopic(d *changes, name string) (err error) {
	one := change{Kind: "topic", Name: name, Action: "delete"}
	if c.Bool("purge") { // only a completed deletion can be purged
		err = c.cluster.DeleteTopics(c.ctx, []string{name})
	} else {
		one.WaitsForReassignment, err = c.cluster.StartDeletion(c.ctx, name)
	}
	switch {
	case one.WaitsForReassignment:
		c.note("The deletion of topic %s waits for the topic's reassignment, which 'barnabas reassign list' shows. "+
			"The topic is deleted when the reassignment has ended.", name)
	case errors.Is(err, cluster.ErrDeletionAwaitsReassignment):
		c.note("Topic %s was not purged. Run 'barnabas topic purge' when it has been deleted.", name)
	}
	return d.result(one, notYetDeleted(err))
}

// notYetDeleted explains a timeout: the controller has accepted the deletion but not completed it.
func notYetDeleted(err error) error {
	if errors.Is(err, kerr.RequestTimedOut) && !errors.Is(err, cluster.ErrDeletionAwaitsReassignment) {
		return fmt.Errorf("the topic is marked for deletion and will be deleted when all brokers with its replicas are up: %w", err)
	}
	return err
}

// offsetsInTime leaves out the offsets of a leader that hangs, so that the command has time left to
// report that.
func (c *call) offsetsInTime(partitions []plan.Partition, at int64) (map[plan.Partition]int64, error) {
	ctx, cancel := context.WithTimeout(c.ctx, c.Duration("timeout")/4)
	defer cancel()
	found, _, _ := c.cluster.Offsets(ctx, partitions, at) // its only error is that of the context
	return found, c.ctx.Err()
}
