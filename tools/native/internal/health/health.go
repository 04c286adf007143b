package health

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/findings"
	"barnabas/tools/native/internal/output"
)

type healthDocument documents.Health

// exit returns the exit code for the status, or nil if the cluster is healthy.
func (v *healthDocument) exit() error {
	switch v.Status {
	case health.StatusUnhealthy:
		return command.Unhealthy
	case health.StatusUnknown:
		return command.Incomplete
	}
	return nil
}

func (v *healthDocument) Show(w io.Writer) {
	line := func(format string, args ...any) { // findings contain the names of groups and clients
		fmt.Fprintln(w, strings.Map(output.Visible, fmt.Sprintf(format, args...)))
	}
	down := ""
	if len(v.Down) > 0 {
		down = ", " + furtherBrokers(v.Down) + " down"
	}
	n := func(count *int64) string {
		if count == nil {
			return "unknown"
		}
		return output.NumberOrDash(count)
	}
	counted := func(count *int64, noun string) string {
		if count == nil {
			return "unknown " + noun + "s"
		}
		return n(count) + " " + noun + phrase.Plural(*count)
	}
	line("%s: controller %s, %s registered, %s answering%s, %s, %s (%s offline, %s under-replicated, %s under min ISR), ZooKeeper %s",
		strings.ToUpper(string(v.Status)), output.NumberOrDash(v.Controller), output.Brokers(v.Registered), furtherBrokers(v.Answering), down,
		counted(v.Counts.Topics, "topic"), counted(v.Counts.Partitions, "partition"), n(v.Counts.Offline), n(v.Counts.UnderReplicated),
		n(v.Counts.UnderMinISR), strings.ReplaceAll(string(v.ZooKeeper.State), "_", " "))
	if len(v.Scrubs) > 0 {
		line("Last complete scrub: %s", scrubSummary(v.Scrubs))
	}
	findings.Show(w, v.Findings)
	for _, what := range v.Optional {
		fmt.Fprintln(w)
		line("Not checked: %s", what)
	}
	if v.MetadataUpdatesUnknown != nil {
		fmt.Fprintln(w)
		line("Not checked: whether the brokers accept UpdateMetadata: %s", *v.MetadataUpdatesUnknown)
	}
	if v.ClientsIncomplete != nil {
		fmt.Fprintln(w)
		line("Not checked: clients of %s", *v.ClientsIncomplete)
	}
	if v.LimitsUnknown != nil {
		fmt.Fprintln(w)
		line("Not checked: memory and connection limits of %s", *v.LimitsUnknown)
	}
	if v.DeletionsUnknown != nil {
		fmt.Fprintln(w)
		line("Not checked: topics that are marked for deletion: %s", *v.DeletionsUnknown)
	}
}

// furtherBrokers formats the ids that follow the registered brokers in the first line. A list needs no
// noun, but a single id would be read as a count.
func furtherBrokers(ids []int32) string {
	if len(ids) > 1 {
		return output.IDs(ids)
	}
	return output.Brokers(ids)
}

const healthFields = `Fields: healthy (null if unknown), status (healthy, unhealthy or unknown), controller, brokers_registered, brokers_answering, brokers_down, zookeeper (state, servers), counts (topics, partitions, offline_partitions, under_replicated_partitions, under_min_isr_partitions, leaders_not_preferred, reassigning_partitions, failed_log_dirs, brokers_not_answering), last_scrubs (broker, state (complete, never, not_available or unknown), time (milliseconds)), findings (rule, severity, summary, subjects, about, cause, id, caused_by`

func Command() *cli.Command {
	c := command.Spec{
		Name: "health", Usage: "check whether the cluster is healthy, and report why not", Watchable: true,
		Help: `Checks ZooKeeper, the controller, every broker, the partitions and the log directories.

UNHEALTHY (exit code 5): ZooKeeper is unavailable; there is no active controller; a broker is down or does not respond; a disk is stalled or a link between brokers is broken; a high watermark stays behind the log end for 5 seconds; brokers disagree on metadata for more than a second; partitions are offline, under-replicated or under min ISR; a log directory is offline or its disk is full; a replica has damaged records; a transaction hangs; a certificate has expired; an advertised address or a topic id is wrong; a consumer group waits for an offsets topic that cannot be created; a mirrored partition has stopped, its promotion does not end, or a broker does not know mirrors.
UNKNOWN (exit code 6): none of that was found, but a check could not be made, for example for lack of ACLs.
Leaders that are not the preferred ones, single ZooKeeper servers that are down, damage that was repaired, a broker near its memory or connection limit, and a mirror that lags or cannot reach its source are warnings, and do not change the exit code.
For 5 minutes after a controlled shutdown, that broker's absence and its under-replicated partitions are warnings too. The exit code stays 5 until it is back in every ISR, so that a rolling restart can wait for it.

With --wait, health also waits for brokers that do not respond yet, and for up to a minute for brokers that have logs but list no topics. It gives up after 15 seconds if only findings remain that need an operator, such as a data loss. It prints what it waits for to standard error. The output and the exit code are those of the last check.

The most urgent fault is first. Its effects follow it, and have its id in caused_by. docs/reference/findings.md lists the rules.

ZooKeeper is checked through the brokers, so it need not be reachable from here.

` + healthFields + `), not_judged, metadata_updates_unknown.

    barnabas health && echo fine
    barnabas health --wait --timeout 30m
    barnabas health --watch 10s
    barnabas health -o json | jq -r '.findings[].rule'`,
		Flags: []cli.Flag{&cli.BoolFlag{Name: "wait", Usage: "check until the cluster is healthy, for at most --timeout (10m if it is not given)"}},
		Run:   runHealth,
	}.Build()
	c.Category = command.Category
	return c
}

func runHealth(c *command.Call) (output.Document, error) {
	var v *healthDocument
	var err error
	snapshot := func(ctx context.Context, listLogs bool) (*cluster.Snapshot, error) {
		return healthSnapshot(c, ctx, listLogs)
	}
	switch {
	case !c.Bool("wait"):
		v, err = singleCheck(c.Ctx, snapshot)
	case c.IsSet("watch"):
		err = command.UsageErrorf("--wait and --watch cannot be combined")
	default:
		limit := defaultHealthWait
		if c.IsSet("timeout") {
			limit = c.Duration("timeout")
		}
		v, err = awaitHealth(context.WithoutCancel(c.Ctx), limit, startupCheck(snapshot), c.Note)
	}
	if err != nil {
		return nil, err
	}
	return v, v.exit()
}

func healthSnapshot(c *command.Call, ctx context.Context, listLogs bool) (*cluster.Snapshot, error) {
	c.Cluster.SkipReplicaSizes = !listLogs
	return c.Cluster.Snapshot(ctx, time.Now(), false)
}

func examine(s *cluster.Snapshot, err error) (*healthDocument, error) {
	if err != nil {
		return nil, err
	}
	findings, counts := health.Examine(s)
	return (*healthDocument)(documents.HealthOf(s, findings, counts)), nil
}

func DoctorCommand() *cli.Command {
	c := command.Spec{
		Name: "doctor", Usage: "find current and likely problems, and the commands that fix them",
		Help: `Reports what health reports, and also: consumers that are stalled, fall behind, keep rebalancing or wait for an open transaction, groups with lag and no members, offsets out of range, stalled reassignments, leftover throttles, replication factor 1, a min.insync.replicas that tolerates no failure, replicas in one rack or listed twice, uneven leaders, nearly full disks, a scrubber that is disabled or behind, retention that does not work as it seems or that a recovery or a restore has paused, unclean leader election, and clients that loop on Metadata, fail to log in, are denied, churn connections, are throttled or are too old for Kafka 4. For applications it reports refused records, wrong timestamps, unknown topics, refused joins, commits and transactions, and the offset at which a group is stuck. It also compares the brokers' configs, and notes what may be a mistake: a misspelt topic, a constant key, a group that never commits, or records that expired unread. It changes nothing.

Each finding has advice. It has commands only if they can fix it now; they carry this call's connection flags and are written for a POSIX shell. While a group cannot be judged or a reassignment has shown no progress, doctor observes it for up to --stall-time.

` + healthFields + `, advice, commands, inspect, clients), not_judged, metadata_updates_unknown, clients_incomplete, limits_unknown, deletions_unknown.

    barnabas doctor
    barnabas doctor -o json | jq -r '.findings[].commands[]?'`,
		Flags: []cli.Flag{&cli.DurationFlag{Name: "stall-time", Value: cluster.DefaultStallTime, Usage: "how long a reassignment " +
			"may go without progress, and if given, a group too, whatever its commit rhythm; raise --timeout with it"}},
		Run: func(c *command.Call) (output.Document, error) {
			stallTime := c.Duration("stall-time")
			if stallTime <= 0 || c.IsSet("stall-time") && stallTime >= c.Duration("timeout") {
				return nil, command.UsageErrorf("--stall-time %v must be positive and shorter than --timeout %v",
					phrase.Duration(stallTime), phrase.Duration(c.Duration("timeout")))
			}
			c.Cluster.StallTime = stallTime
			if c.IsSet("stall-time") {
				c.Cluster.GroupStallTime = stallTime
			}
			s, err := c.Cluster.Snapshot(c.Ctx, time.Now(), true)
			if err != nil {
				return nil, err
			}
			if mayLackTopics(s) {
				noteMissingTopics(s)
			}
			findings, counts := health.Diagnose(s, c.Connection())
			v := (*healthDocument)(documents.HealthOf(s, findings, counts))
			return v, v.exit()
		},
	}.Build()
	c.Category = command.Category
	return c
}
