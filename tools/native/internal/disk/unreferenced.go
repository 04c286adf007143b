package disk

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

func UnreferencedCommand() *cli.Command {
	filters := func() []cli.Flag {
		return []cli.Flag{
			&cli.StringFlag{Name: "topic", Usage: "only the data of topics with the name `TOPIC`"},
			&cli.StringFlag{Name: "kind", DefaultText: "both", Usage: "only the data of one `KIND`: local or remote"},
		}
	}
	return command.Parent("unreferenced", "list and delete the data that no topic refers to", command.Spec{
		Name: "list", Usage: "list the directories and remote objects that no topic refers to", LongRunning: true,
		Help: `Brokers delete data only if someone has asked for it. This lists what they keep although nothing refers to it: log directories that they have set aside, truncated records in quarantines, and objects in the store of tiered storage. It needs Describe on the cluster.

Exits with 6 if a broker could not be asked, or the store could not be listed.

Fields: items (kind, broker (null for remote), name, topic, topic_id, partition, bytes, reason, in_doubt, in_quarantine), bytes, errors.

    barnabas unreferenced list
    barnabas unreferenced list --topic orders --kind remote -o json`,
		Flags: filters(),
		Run: func(c *command.Call) (output.Document, error) {
			d, err := findUnreferenced(c)
			if err != nil {
				return nil, err
			} else if len(d.Errors) > 0 {
				return d, command.Incomplete
			}
			return d, nil
		},
	}.Build(), command.Spec{
		Name: "delete", Usage: "delete unreferenced data", Arguments: "[NAME...]", MaxArgs: -1, Alters: true, Risky: true, LongRunning: true,
		Help: `Deletes what 'barnabas unreferenced list' shows: the items with the given names, those of --topic, or --all. A broker refuses an item that has changed or is in use again. It needs Alter and Describe on the cluster.

If ZooKeeper's data was lost or restored, this may be the only copy of the records: recover the cluster first. Items in doubt, which an existing topic or another cluster may need, are deleted only with --force. So are, with --all, the logs of topics that no longer exist, since no replica has their records. Truncated records in a replica's quarantine are in doubt too, and --topic and --all leave them out unless you add --quarantines. Exits with 3 if a name is not listed.

` + command.ChangeFields + `

    barnabas unreferenced delete --topic orders --dry-run
    barnabas unreferenced delete --all --kind local`,
		Flags: append(filters(), &cli.BoolFlag{Name: "all", Usage: "delete the data of all topics"},
			&cli.BoolFlag{Name: "quarantines", Usage: "with --topic or --all: also the truncated records in quarantines"},
			&cli.BoolFlag{Name: "force", Usage: "also delete the items in doubt, and with --all the only copies"}),
		Run: deleteUnreferenced,
	}.Build())
}

type unreferencedDocument struct {
	Version int               `json:"version"`
	Items   []unreferencedRow `json:"items"`
	Bytes   int64             `json:"bytes"`
	Errors  []string          `json:"errors"`
}

type unreferencedRow struct {
	Kind      string `json:"kind"`
	Broker    *int64 `json:"broker"`
	Name      string `json:"name"`
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	Bytes     int64  `json:"bytes"`
	Reason    string `json:"reason"`
	InDoubt   bool   `json:"in_doubt"`

	InQuarantine bool `json:"in_quarantine"`

	via int32 // the broker that has listed it
}

// isOnlyCopy reports whether the item is a log of none of the topics. Remote data of that kind is in
// doubt, unless its deletion is recorded.
func (r unreferencedRow) isOnlyCopy(topics []cluster.Topic) bool {
	return r.Kind == extension.LocalData && !slices.ContainsFunc(topics, func(t cluster.Topic) bool {
		return t.Name == r.Topic && (t.ID == r.TopicID || t.ID == "" || r.TopicID == "")
	})
}

func (d *unreferencedDocument) Show(w io.Writer) {
	rows := [][]string{{"KIND", "BROKER", "PARTITION", "SIZE", "NAME", "REASON"}}
	for _, r := range d.Items {
		if r.InDoubt {
			r.Reason = "in doubt: " + r.Reason
		}
		rows = append(rows, []string{r.Kind, output.NumberOrDash(r.Broker), plan.Partition{Topic: r.Topic, ID: r.Partition}.String(), output.Size(&r.Bytes), r.Name, r.Reason})
	}
	if len(d.Items) > 0 {
		output.Columns(w, rows)
	}
	fmt.Fprintf(w, "Unreferenced: %s, %s\n", phrase.Count(len(d.Items), "item"), cluster.ByteCount(d.Bytes))
	for _, err := range d.Errors {
		fmt.Fprintf(w, "Not listed: %s\n", strings.Map(output.Visible, err))
	}
}

func findUnreferenced(c *command.Call) (*unreferencedDocument, error) {
	kind, topic := c.String("kind"), c.String("topic")
	switch {
	case c.IsSet("kind") && kind != extension.LocalData && kind != extension.RemoteData:
		return nil, command.UsageErrorf("--kind %q is neither local nor remote", kind)
	case c.IsSet("topic") && topic == "":
		return nil, command.UsageErrorf("--topic is empty")
	}
	up, down, err := c.BrokersWith(extension.Scope{})
	if err != nil {
		return nil, err
	}
	d := &unreferencedDocument{Version: documents.Version, Items: []unreferencedRow{}, Errors: []string{}}
	failed := func(kind string, id int32, err error) {
		d.Errors = append(d.Errors, fmt.Sprintf("%s data, by broker %d: %s", kind, id, cluster.Explain(err)))
	}
	list := func(kind string, id int32, owner *int64) {
		found, err := c.Cluster.Unreferenced(c.Ctx, id, kind)
		if err != nil {
			failed(kind, id, err)
		}
		for _, i := range found {
			if topic == "" || i.Topic == topic {
				d.Items = append(d.Items, unreferencedRow{kind, owner, i.Name, i.Topic, i.TopicID, i.Partition, i.Bytes, i.Reason, i.InDoubt, i.InQuarantine, id})
				d.Bytes += i.Bytes
			}
		}
	}
	if kind != extension.RemoteData {
		for _, id := range up {
			list(extension.LocalData, id, documents.Known(int64(id)))
		}
		for _, id := range slices.Sorted(maps.Keys(down)) {
			failed(extension.LocalData, id, down[id])
		}
	}
	if kind != extension.LocalData {
		// All brokers have the same store, so the first one that can list it does.
		statuses, failures := c.Cluster.Damage(c.Ctx, up, extension.LogDirsQuery{Tiering: true})
		able := slices.DeleteFunc(slices.Sorted(maps.Keys(statuses)), func(id int32) bool { return statuses[id].Tiering == nil })
		before := len(d.Errors)
		for _, id := range able {
			items := len(d.Items)
			d.Errors = d.Errors[:before]
			if list(extension.RemoteData, id, nil); len(d.Errors) == before || len(d.Items) > items {
				break
			}
		}
		if len(statuses) == 0 {
			failed(extension.RemoteData, up[0], failures[up[0]])
		}
	}
	return d, c.Ctx.Err()
}

func deleteUnreferenced(c *command.Call) (output.Document, error) {
	names := c.Args().Slice()
	if (len(names) > 0 || c.IsSet("topic")) == c.Bool("all") {
		return nil, command.UsageErrorf("give either names or --topic, or else --all")
	}
	found, err := findUnreferenced(c)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, text := range found.Errors {
		c.Note("Not listed: %s", strings.Map(output.Visible, text))
	}
	for _, name := range names {
		if !slices.ContainsFunc(found.Items, func(r unreferencedRow) bool { return r.Name == name }) {
			return nil, &cluster.NotFoundError{Kind: "unreferenced item", Name: name}
		}
	}
	items := slices.DeleteFunc(found.Items, func(r unreferencedRow) bool { return len(names) > 0 && !slices.Contains(names, r.Name) })
	if len(names) == 0 && !c.Bool("quarantines") {
		// They belong to topics in use, which a job that cleans up leftovers does not mean.
		listed := len(items)
		items = slices.DeleteFunc(items, func(r unreferencedRow) bool { return r.InQuarantine })
		if len(items) < listed && c.String("output") == "table" {
			c.Note("Keeping %s in quarantines; --quarantines includes those.", phrase.Count(listed-len(items), "item"))
		}
	}
	var existing []cluster.Topic
	sparesOnlyCopies := c.Bool("all") && !c.Bool("force")
	if sparesOnlyCopies {
		s, err := c.Cluster.Topology(c.Ctx)
		if err != nil {
			return nil, err
		}
		existing = s.Topics
	}
	d, bytes := &command.Changes{Version: documents.Version, DryRun: c.Bool("dry-run"), Changes: []command.Change{}}, int64(0)
	for _, r := range items {
		bytes += r.Bytes
	}
	if len(items) > 0 {
		if err := c.Confirm(fmt.Sprintf("deleting %s (%s)", phrase.Count(len(items), "item"), cluster.ByteCount(bytes)), "delete"); err != nil {
			return nil, err
		}
	}
	for _, r := range items {
		var err error
		if r.InDoubt && !c.Bool("force") {
			err = errors.New("it is in doubt; --force deletes it anyway")
		} else if sparesOnlyCopies && r.isOnlyCopy(existing) {
			err = errors.New("it may be the only copy of its records; name it or its --topic, or use --force")
		} else if !d.DryRun {
			err = c.Cluster.DeleteUnreferenced(c.Ctx, r.via, extension.DeleteUnreferenced{
				UnreferencedQuery: extension.UnreferencedQuery{Kind: r.Kind}, Name: r.Name, Bytes: r.Bytes, Force: c.Bool("force")})
		}
		if r.Broker != nil {
			r.Name += fmt.Sprint(" on broker ", r.via)
		}
		errs = append(errs, d.Result(command.Change{Kind: r.Kind, Name: r.Name, Action: "delete", What: output.Size(&r.Bytes) + ": " + r.Reason}, err))
	}
	if err := command.ExitOfFirst(errs); err != nil || len(found.Errors) == 0 || len(names) > 0 {
		return d, err
	}
	return d, command.Incomplete
}
