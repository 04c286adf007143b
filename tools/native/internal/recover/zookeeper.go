package recover

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog"
	"barnabas/tools/documents"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/workflow/recovery"
	"barnabas/zkstate"
	"barnabas/zkstate/zkaccess"
)

func recoverZooKeeper() *cli.Command {
	return command.Spec{
		Name: "zookeeper", Usage: "write the znodes of a lost or restored ZooKeeper from the brokers' reports",
		Arguments: "REPORT...", MinArgs: 1, MaxArgs: -1, Backend: command.ZooKeeper, Alters: true, Risky: true, LongRunning: true,
		Help: `Compares the reports of 'barnabas recover scan' with ZooKeeper, and writes the cluster id, the topics with their ids, and the partition states. Only the most complete replicas are in the ISR, so the brokers may start in any order. Leader epochs and producer ids continue above all that were used. Retention and compaction are paused for every topic, since a backup's configs may be outdated; the output has the commands that resume them.

All brokers must be stopped. If the command is interrupted, no broker starts until it has been run again. It authenticates with the Client section of the JAAS file in KAFKA_OPTS, and creates secure znodes if the brokers have zookeeper.set.acl=true. See docs/recovery.md.

Fields: dry_run, cluster_id, controller_epoch, next_producer_id, topics (name, id, in_zookeeper, partitions, overrides), notes, writes, secure_znodes, ended_copies (the topics whose mirror ZooKeeper has lost).

    barnabas recover zookeeper --brokers 1,2,3 broker-*.json --dry-run`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "brokers", Usage: "the `IDS` of all brokers of the cluster, such as 1,2,3 (required)"},
			&cli.StringFlag{Name: "lost", Usage: "the `IDS` of brokers that are gone and have no report"},
			command.RepeatedFlag("topic-id", "of several topics with one name, keep the one with this id, as `TOPIC=ID` (repeatable)"),
			command.RepeatedFlag("leader", "of a partition's diverged logs, keep this broker's, as `TOPIC:PARTITION=BROKER` (repeatable)"),
			&cli.BoolFlag{Name: "allow-empty", Usage: "accept empty log directories, and let partitions that no report has start empty"},
			&cli.BoolFlag{Name: "keep-configs", Usage: "the topic configs in ZooKeeper are current: do not pause retention and compaction for them"},
			&cli.BoolFlag{Name: "keep-acls", Usage: "do not close the resources that allow.everyone.if.no.acl.found opens"},
			&cli.DurationFlag{Name: "session-wait", Value: 30 * time.Second, Usage: "wait up to `DURATION` for the registrations of stopped brokers to expire"},
		},
		Run: rebuildZooKeeper,
	}.Build()
}

func recoveryChoices(c *command.Call) (ch recovery.Choices, _ error) {
	ch = recovery.Choices{TopicIDs: map[string]string{}, Leaders: map[topicref.TopicPartition]int32{},
		AllowEmpty: c.Bool("allow-empty"), KeepConfigs: c.Bool("keep-configs"), KeepACLs: c.Bool("keep-acls")}
	for flag, list := range map[string]*[]int32{"brokers": &ch.Brokers, "lost": &ch.Lost} {
		for _, text := range strings.FieldsFunc(c.String(flag), func(r rune) bool { return r == ',' || r == ' ' }) {
			id, err := input.BrokerID(text)
			if err != nil {
				return ch, err
			}
			*list = append(*list, id)
		}
	}
	if len(ch.Brokers) == 0 {
		return ch, command.UsageErrorf("--brokers is required: no report shows whether another broker's is missing")
	}
	for _, text := range c.Values("topic-id") {
		topic, id, _ := strings.Cut(text, "=")
		if _, err := zkstate.ParseTopicID(id); err != nil {
			return ch, command.UsageErrorf("--topic-id %q is not TOPIC=ID", text)
		}
		ch.TopicIDs[topic] = id
	}
	for _, text := range c.Values("leader") {
		name, broker, _ := strings.Cut(text, "=")
		tp, _, ok := commitlog.PartitionOfDir(strings.Replace(name, ":", "-", 1))
		id, err := input.BrokerID(broker)
		if !ok || err != nil {
			return ch, command.UsageErrorf("--leader %q is not TOPIC:PARTITION=BROKER", text)
		}
		ch.Leaders[tp] = id
	}
	return ch, nil
}

func rebuildZooKeeper(c *command.Call) (output.Document, error) {
	choices, err := recoveryChoices(c)
	if err != nil {
		return nil, err
	}
	choices.Chroot = recovery.ChrootOf(c.Tree.Servers)
	var reports []recovery.Report
	for _, path := range c.Args().Slice() {
		r, err := recovery.ReadReport(path)
		if err != nil {
			return nil, err
		}
		reports = append(reports, r)
	}
	if err := awaitUnregistered(c); err != nil {
		return nil, err
	}
	progress := c.StepProgress()
	tree, err := recovery.ReadTree(c.Ctx, c.Tree.ZK, reports, progress)
	if err != nil {
		return nil, err
	}
	plan, err := recovery.NewPlan(reports, tree, choices)
	if err != nil {
		return nil, err
	}
	access, err := zkaccess.Read(c.Tree.TLSFile, "", zkaccess.JavaOptions())
	if err != nil {
		return nil, err
	}
	if plan.SecureZnodes && !access.Known() {
		return nil, errors.New("the brokers have zookeeper.set.acl=true, so the znodes need their credentials: " +
			"name their JAAS file in KAFKA_OPTS, or their key store in --zk-tls-config-file")
	}
	// The plan is shown before the first write, because it has the configs that it replaces.
	if err := output.Render(c.App.Writer, c.String("output"), &recoveryDocument{documents.Version, c.Bool("dry-run"), plan}, false); err != nil {
		return nil, err
	}
	if len(plan.EndedCopies) > 0 { // standard output usually goes to a file
		c.Note("Warning: ZooKeeper has lost the mirrors of these topics, so they will no longer be copied: %s", output.FirstFew(plan.EndedCopies))
	}
	if c.Bool("dry-run") || plan.Writes == 0 {
		return nil, nil
	}
	if err := c.Confirm("Writing these znodes", "recover"); err != nil {
		return nil, err
	}
	zk, err := connect.OpenZooKeeper(c.Tree.Servers, access, plan.SecureZnodes, connect.ZooKeeperTimeout, command.MaxConnectTime)
	if err != nil {
		return nil, err
	}
	defer zk.Close()
	if err := plan.Apply(c.Ctx, zk, progress); err != nil {
		return nil, fmt.Errorf("the recovery has not finished, so run it again: %v", err)
	}
	c.Note("ZooKeeper is recovered. Start the brokers, in any order.")
	return nil, nil
}

// awaitUnregistered waits for the sessions in a backup, which last for their timeout after a restore.
// If a registration stays, the plan refuses.
func awaitUnregistered(c *command.Call) error {
	c.Tree.Within = command.MaxConnectTime // the command has no timeout by default
	deadline := time.Now().Add(c.Duration("session-wait"))
	for first := true; ; first = false {
		results, err := c.Tree.Do(c.Ctx, zkstate.Sync("/"), zkstate.Children(zkstate.BrokerIDsPath))
		if err != nil || len(results[1].Children) == 0 || !time.Now().Before(deadline) {
			return err
		}
		if first {
			ids := slices.Sorted(slices.Values(results[1].Children))
			what := "registrations of brokers"
			if len(ids) == 1 {
				what = "registration of broker"
			}
			c.Note("Waiting for the %s %s to expire", what, strings.Join(ids, ", "))
		}
		if !wait.For(c.Ctx, command.ProgressPause) {
			return c.Ctx.Err()
		}
	}
}

type recoveryDocument struct {
	Version int  `json:"version"`
	DryRun  bool `json:"dry_run"`
	*recovery.Plan
}

func (d *recoveryDocument) Show(w io.Writer) {
	rows := [][]string{{"TOPIC", "ID", "IN ZOOKEEPER", "PARTITIONS", "REPLICAS", "OUT OF SYNC", "CONFIGS SET"}}
	var resume []string
	for _, t := range d.Topics {
		replicas, behind := 0, 0
		for _, p := range t.Partitions {
			replicas, behind = replicas+len(p.Replicas), behind+len(p.Replicas)-len(p.ISR)
		}
		var set []string
		var undo string
		for _, o := range t.Overrides {
			switch {
			case !o.Temporary:
				set = append(set, o.Name+"="+o.Value)
			case o.Previous == nil:
				undo += " --delete-config " + o.Name
			default:
				undo += " --config " + o.Name + "=" + *o.Previous
			}
		}
		if undo != "" {
			set, resume = append(set, "(retention paused)"), append(resume, "barnabas topic alter "+t.Name+undo)
		}
		rows = append(rows, []string{t.Name, output.OrDash(t.ID), t.InZooKeeper, strconv.Itoa(len(t.Partitions)), strconv.Itoa(replicas),
			strconv.Itoa(behind), output.OrDash(strings.Join(set, " "))})
	}
	fmt.Fprintf(w, "Cluster %s continues with controller epoch %d and producer id %d.\n\n", d.ClusterID, d.ControllerEpoch, d.NextProducerID)
	output.Columns(w, rows)
	fmt.Fprintln(w)
	showNotes(w, d.Notes)
	if len(resume) > 0 {
		fmt.Fprint(w, "\nKeep these commands. They resume retention and compaction with the backup's configs or the brokers' defaults, "+
			"so correct them first:\n\n")
		for _, line := range resume {
			output.Columns(w, [][]string{{"    " + line}})
		}
		fmt.Fprint(w, "\nIf 'barnabas backup run' has copied this cluster, use this command instead once the brokers run. TIME is before ZooKeeper was lost:\n\n"+
			"    barnabas backup restore PLACE --at TIME --only configs,acls,quotas\n")
	}
	switch {
	case d.Writes == 0:
		fmt.Fprintln(w, "\nZooKeeper has all this already.")
	case d.DryRun:
		fmt.Fprintf(w, "\nThis would take %s. Nothing was changed.\n", phrase.Count(d.Writes, "write"))
	default:
		fmt.Fprintf(w, "\nThis takes %s.\n", phrase.Count(d.Writes, "write"))
	}
}
