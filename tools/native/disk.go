package native

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/internal/documents"
)

type diskDocument struct {
	Version int        `json:"version"`
	By      string     `json:"by"`
	Total   int64      `json:"total_bytes"` // of all selected replicas
	Rows    []diskLine `json:"rows"`

	// What the sizes leave out.
	Down       []int32 `json:"brokers_down"`
	FailedDirs int     `json:"failed_log_dirs"`

	Remote *remoteLine `json:"remote,omitempty"` // the sum of the tiered partitions
	Kept   []keptLine  `json:"deleted_topics,omitempty"`
}

// diskLine has null in the fields that do not apply to its kind of row.
type diskLine struct {
	Broker    *int64  `json:"broker"`
	Dir       *string `json:"log_dir"`
	Topic     *string `json:"topic"`
	Partition *int64  `json:"partition"`
	Replicas  *int64  `json:"replicas"`
	Size      *int64  `json:"size_bytes"`
	Volume    *int64  `json:"volume_bytes"` // of a log directory: the volume's total and usable bytes
	Usable    *int64  `json:"usable_bytes"`
	OffsetLag *int64  `json:"offset_lag"` // of partitions
	Future    bool    `json:"future"`     // a replica that is moving into this directory
	Error     *string `json:"error"`      // why a log directory is offline

	Remote *remoteLine `json:"remote,omitempty"` // of a tiered topic or partition
}

func (d *diskDocument) show(w io.Writer) {
	heads := map[string][]string{"broker": {"BROKER"}, "dir": {"BROKER", "DIR"}, "topic": {"TOPIC"}, "partition": {"TOPIC", "PARTITION", "BROKER", "DIR"}}
	head := append(slices.Clone(heads[d.By]), "SIZE", "REPLICAS")
	switch d.By {
	case "dir":
		head = append(head, "VOLUME", "USABLE", "STATE")
	case "partition":
		head = append(slices.Clone(heads[d.By]), "SIZE", "OFFSET-LAG", "STATE")
	}
	if slices.ContainsFunc(d.Rows, func(r diskLine) bool { return r.Remote != nil }) {
		head = append(head, "REMOTE", "UPLOAD-LAG")
	}
	rows := [][]string{head}
	for _, r := range d.Rows {
		cells := map[string]string{"BROKER": numberOrDash(r.Broker), "DIR": textOrDash(r.Dir), "TOPIC": textOrDash(r.Topic),
			"PARTITION": numberOrDash(r.Partition), "SIZE": size(r.Size), "REPLICAS": numberOrDash(r.Replicas),
			"VOLUME": size(r.Volume), "USABLE": size(r.Usable), "OFFSET-LAG": numberOrDash(r.OffsetLag), "STATE": "online"}
		cells["REMOTE"], cells["UPLOAD-LAG"] = r.Remote.cells()
		switch {
		case r.Error != nil:
			cells["STATE"] = "offline: " + *r.Error
		case r.Future:
			cells["STATE"] = "future replica"
		}
		var row []string
		for _, name := range head {
			row = append(row, cells[name])
		}
		rows = append(rows, row)
	}
	columns(w, rows)
	if d.Remote != nil {
		remote, lag := d.Remote.cells()
		fmt.Fprintf(w, "\nRemote storage, not included in SIZE: %s. Upload lag: %s.\n", remote, lag)
	}
	if len(d.Kept) > 0 {
		fmt.Fprintf(w, "\nDeleted topics whose logs are kept, not included in SIZE:\n")
		rows = [][]string{{"BROKER", "DIR", "TOPIC", "SIZE"}}
		for _, k := range d.Kept {
			rows = append(rows, []string{strconv.Itoa(int(k.Broker)), k.Dir, k.Topic, size(&k.Size)})
		}
		columns(w, rows)
	}
	if len(d.Down) > 0 {
		fmt.Fprintf(w, "\nNot included: brokers that are down (%s).\n", ids(d.Down))
	}
	if d.FailedDirs > 0 {
		fmt.Fprintf(w, "\nNot included: offline log directories (%d).\n", d.FailedDirs)
	}
}

// add makes the row's sums known, and adds to them.
func (l *diskLine) add(replicas, bytes int64) {
	if l.Size == nil {
		l.Replicas, l.Size = new(int64), new(int64)
	}
	*l.Replicas += replicas
	*l.Size += bytes
}

func size(n *int64) string {
	if n == nil {
		return "-"
	}
	return cluster.ByteCount(*n)
}

var diskKinds = []string{"broker", "dir", "topic", "partition"}

func disk() *cli.Command {
	c := command{
		name: "disk", usage: "show disk usage by broker, log directory, topic or partition", watchable: true,
		help: `Sizes include all replicas. Brokers report volume sizes from Kafka 3.3 on.

Fields: by, total_bytes, rows (broker, log_dir, topic, partition, replicas, size_bytes, volume_bytes, usable_bytes, offset_lag, future, error), brokers_down and failed_log_dirs (which the sizes leave out). Fields that do not apply to a row are null.
With tiered topics, the document and the rows of topics and partitions also have ` + remoteFields + `. It counts each partition once, and is not part of the other sizes. Apache Kafka does not report it.
While deleted topics are kept, it also has deleted_topics (broker, log_dir, topic, topic_id, size_bytes), which the other sizes leave out.

    barnabas disk --by topic --top 10
    barnabas disk --by partition --topic orders --broker 2 -o json`,
		flags: []cli.Flag{
			byFlag(diskKinds, "dir"),
			&cli.IntFlag{Name: "broker", Value: -1, DefaultText: "all", Usage: "only the broker with this `ID`"},
			&cli.StringFlag{Name: "topic", Usage: "only replicas of `TOPIC`"},
			&cli.StringFlag{Name: "sort", Value: "size", Usage: "sort by size (largest first) or name"},
			topFlag(),
		},
		run: func(c *call) (document, error) {
			by, err := c.kind(diskKinds)
			if err != nil {
				return nil, err
			}
			order := c.String("sort")
			if order != "size" && order != "name" {
				return nil, wrongUsage("--sort %s is neither size nor name", order)
			}
			if c.IsSet("topic") {
				if err := c.requireTopics([]string{c.String("topic")}); err != nil {
					return nil, err
				}
			}
			dirs, tiers, err := c.cluster.DiskUsage(c.ctx)
			if err != nil {
				return nil, err
			}
			down, err := c.cluster.DownBrokers(c.ctx)
			if err != nil {
				return nil, err
			}
			if requested := c.Int("broker"); c.IsSet("broker") {
				id := int32(requested)
				if int(id) == requested && slices.Contains(down, id) {
					return nil, fmt.Errorf("broker %d is down, so its log directories are unknown: %w",
						id, &cluster.NotFoundError{Kind: "live broker", Name: strconv.Itoa(requested)})
				}
				of, there := dirs[id]
				if !there || int(id) != requested {
					return nil, &cluster.NotFoundError{Kind: "broker", Name: strconv.Itoa(requested)}
				}
				dirs, down = map[int32][]cluster.Dir{id: of}, nil
			}
			d := diskOf(dirs, by, c.String("topic"))
			d.addRemote(tiers, dirs, c.String("topic"))
			d.Kept = c.keptOn(slices.Sorted(maps.Keys(dirs)), c.String("topic"))
			d.Down = documents.List(down)
			if order == "size" {
				slices.SortStableFunc(d.Rows, func(a, b diskLine) int { return cmp.Compare(orNone(b.Size), orNone(a.Size)) })
			}
			d.Rows = topRows(c, d.Rows)
			return d, nil
		},
	}.build()
	c.Category = category
	return c
}

// diskOf sums the replica sizes of one topic or of all, sorted by name.
func diskOf(dirs map[int32][]cluster.Dir, by, topic string) *diskDocument {
	d := &diskDocument{Version: documents.Version, By: by, Rows: []diskLine{}}
	topics := map[string]*diskLine{}
	for _, id := range slices.Sorted(maps.Keys(dirs)) {
		broker := int64(id)
		whole := diskLine{Broker: &broker}
		for _, dir := range dirs[id] {
			row := diskLine{Broker: &broker, Dir: &dir.Path, Volume: documents.Known(dir.Total), Usable: documents.Known(dir.Usable)}
			if dir.Err != nil {
				row.Error = newText("%v", dir.Err)
				d.FailedDirs++
			} else {
				row.add(0, 0)
				whole.add(0, 0)
			}
			for _, r := range dir.Replicas {
				if topic != "" && r.Partition.Topic != topic {
					continue
				}
				d.Total += r.Size
				of := topics[r.Partition.Topic]
				if of == nil {
					of = &diskLine{Topic: &r.Partition.Topic}
					topics[r.Partition.Topic] = of
				}
				for _, sum := range []*diskLine{&row, &whole, of} {
					sum.add(1, r.Size)
				}
				if number := int64(r.Partition.ID); by == "partition" {
					d.Rows = append(d.Rows, diskLine{Broker: &broker, Dir: &dir.Path, Topic: &r.Partition.Topic,
						Partition: &number, Replicas: new(int64(1)), Size: &r.Size, OffsetLag: &r.OffsetLag, Future: r.Future})
				}
			}
			if by == "dir" {
				d.Rows = append(d.Rows, row)
			}
		}
		if by == "broker" {
			d.Rows = append(d.Rows, whole)
		}
	}
	switch by {
	case "topic":
		for _, name := range slices.Sorted(maps.Keys(topics)) {
			d.Rows = append(d.Rows, *topics[name])
		}
	case "partition":
		slices.SortStableFunc(d.Rows, func(a, b diskLine) int {
			return cmp.Or(cmp.Compare(*a.Topic, *b.Topic), cmp.Compare(*a.Partition, *b.Partition))
		})
	}
	return d
}
