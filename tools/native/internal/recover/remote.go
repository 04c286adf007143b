package recover

import (
	"fmt"
	"io"
	"math"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/tools/documents"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/workflow/recovery"
	"barnabas/zkstate/admin"
)

type rebuiltDocument struct {
	Version    int                         `json:"version"`
	DryRun     bool                        `json:"dry_run"`
	Partitions []recovery.RebuiltPartition `json:"partitions"`
}

func (d *rebuiltDocument) Show(w io.Writer) {
	rows := [][]string{{"PARTITION", "KNOWN", "ADDED", "EXPIRED", "UNUSABLE"}}
	var unusable []string
	added := 0
	for _, p := range d.Partitions {
		rows = append(rows, []string{fmt.Sprintf("%s-%d", p.Topic, p.Partition), strconv.Itoa(p.Known), strconv.Itoa(p.Added),
			strconv.Itoa(p.Expired), strconv.Itoa(len(p.Unusable))})
		added, unusable = added+p.Added, append(unusable, p.Unusable...)
	}
	if len(d.Partitions) == 0 {
		fmt.Fprintln(w, "No topic has remote.storage.enable=true.")
		return
	}
	output.Columns(w, rows)
	showNotes(w, unusable)
	if d.DryRun {
		fmt.Fprintf(w, "Would record %s. Nothing was changed.\n", phrase.Count(added, "remote segment"))
	} else {
		fmt.Fprintf(w, "Recorded %s.\n", phrase.Count(added, "remote segment"))
	}
}

func tieredTopics(c *command.Call) (tiered []string, _ error) {
	names, err := c.TopicNames()
	if err != nil {
		return nil, err
	}
	topics, err := c.Cluster.Topics(c.Ctx, names)
	for _, t := range topics {
		if t.Settings["remote.storage.enable"] == "true" {
			tiered = append(tiered, t.Name)
		}
	}
	return tiered, err
}

func recoverRemoteMetadata(tiering recovery.Tiering) *cli.Command {
	return command.Spec{
		Name: "remote-metadata", Usage: "rebuild __remote_log_metadata from the manifests in the store", Alters: true, Risky: true, LongRunning: true,
		Help: `Lists the objects of every tiered partition, and writes the records of the whole segments that __remote_log_metadata lacks. The brokers must be running. It changes no object, and can be repeated. The client needs DescribeConfigs on the topics, and Read and Write on __remote_log_metadata.

Segments below the log start offset are counted as expired, and left alone. Exits with 6 if a segment's objects are incomplete or corrupt.

Fields: dry_run, partitions (topic, partition, known, added, expired, unusable).

    barnabas recover remote-metadata --config server.properties --dry-run`,
		Flags: brokerConfigFlags("a broker's server.properties `FILE`, for the store", command.RepeatedFlag("topic", "only the partitions of `TOPIC` (repeatable)"), input.MatchFlag()),
		Run: func(c *command.Call) (output.Document, error) {
			v, err := brokerConfig(c)
			if err != nil {
				return nil, err
			}
			if err := c.Confirm("Adding records to __remote_log_metadata", "recover"); err != nil {
				return nil, err
			}
			topics, err := input.WithMatches(c, c.Values("topic"), func() ([]string, error) { return tieredTopics(c) })
			if err != nil {
				return nil, err
			}
			partitions, err := tiering.RebuildMetadata(c.Ctx, recovery.MetadataRequest{
				Config: v, Topics: topics, DryRun: c.Bool("dry-run"), Progress: c.StepProgress(),
				Connect: func(more ...kgo.Opt) (*kgo.Client, error) {
					return connect.FromFile(c.String("bootstrap-server"), c.String("command-config"), "barnabas", more...)
				},
			})
			if err != nil {
				return nil, err
			}
			for _, p := range partitions {
				if len(p.Unusable) > 0 {
					err = command.Incomplete
				}
			}
			return &rebuiltDocument{documents.Version, c.Bool("dry-run"), documents.List(partitions)}, err
		},
	}.Build()
}

type attachedDocument struct {
	Version int  `json:"version"`
	DryRun  bool `json:"dry_run"`
	recovery.Attached
}

func (d *attachedDocument) Show(w io.Writer) {
	showNotes(w, d.Notes)
	what := fmt.Sprintf("%s with the offsets %d to %d", phrase.Count(d.Segments, "remote segment"), d.Start, d.End-1)
	switch {
	case !d.Changed:
		fmt.Fprintf(w, "%s already continues after %s.\n", d.Dir, what)
	case d.DryRun:
		fmt.Fprintf(w, "Would attach %s to %s. Nothing was changed.\n", what, d.Dir)
	default:
		fmt.Fprintf(w, "Attached %s to %s.\n", what, d.Dir)
	}
}

func recoverAttach(tiering recovery.Tiering) *cli.Command {
	return command.Spec{
		Name: "attach", Usage: "continue a partition that has lost all replicas after its remote segments", Backend: command.LocalFiles,
		Alters: true, Risky: true, LongRunning: true,
		Help: `Stop the brokers of all the partition's replicas, and run it on each of their hosts as the broker's user. It creates a log that starts at the first remote offset and ends after the last one, with the leader epochs and the producer state of the last segment. Records that were never uploaded are lost, and their offsets are used again. It reads ZooKeeper and the store as the broker would, and changes neither.

Fields: dry_run, dir, start_offset, end_offset, segments, changed, notes.

    barnabas recover attach --config server.properties --topic orders:0 --dry-run`,
		Flags: brokerConfigFlags("the broker's server.properties `FILE`",
			input.OnePartitionFlag(),
			&cli.IntFlag{Name: "partition", DefaultText: "none", Usage: "the partition `N`, if --topic has only the name"},
			&cli.IntFlag{Name: "leader-epoch", DefaultText: "the newest", Usage: "of several histories, use the one that ends in leader epoch `N`"},
			&cli.Int64Flag{Name: "end-offset", DefaultText: "after the last segment", Usage: "continue at `OFFSET`, where a remote segment ends"},
			&cli.BoolFlag{Name: "set-aside", Usage: "rename a local log that has records as stray"}),
		Run: func(c *command.Call) (output.Document, error) {
			topic, err := input.CutPartitions(c, c.String("topic"))
			if err != nil {
				return nil, err
			}
			if n := c.Int("partition"); admin.ValidateTopicName(topic) != nil || !c.IsSet("partition") || n < 0 || n > math.MaxInt32 {
				return nil, command.UsageErrorf("--topic and --partition must name a partition")
			}
			var epoch *int32
			if n := c.Int("leader-epoch"); n < 0 || n > math.MaxInt32 {
				return nil, command.UsageErrorf("--leader-epoch %d is out of range", n)
			} else if c.IsSet("leader-epoch") {
				epoch = new(int32(n))
			}
			v, err := brokerConfig(c)
			if err != nil {
				return nil, err
			}
			if err := c.Confirm("Replacing the partition's log", "attach"); err != nil {
				return nil, err
			}
			a, err := tiering.Attach(c.Ctx, recovery.AttachRequest{Config: v, Topic: topic, Partition: int32(c.Int("partition")),
				LeaderEpoch: epoch, EndOffset: c.Int64("end-offset"), SetAside: c.Bool("set-aside"),
				DryRun: c.Bool("dry-run"), Progress: c.StepProgress()})
			if err != nil {
				return nil, err
			}
			return &attachedDocument{documents.Version, c.Bool("dry-run"), a}, nil
		},
	}.Build()
}
