package zk

import (
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"
	"gopkg.in/yaml.v3"

	"barnabas/tools/cluster"
	"barnabas/tools/decode/znode"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/native/internal/recordrow"
	"barnabas/zkstate"
)

// Command is `barnabas zk`.
func Command() *cli.Command {
	return command.Parent("zk", "read ZooKeeper and decode Kafka's znodes", zkGet(), zkList(), zkTreeCommand(), zkStat())
}

// znodePath reads a path of the command line.
func znodePath(text string) (string, error) {
	if !strings.HasPrefix(text, "/") {
		return "", command.UsageErrorf("the path %s does not begin with /", text)
	}
	return path.Clean(text), nil
}

// one runs one read, and converts its error for the native commands.
func one(c *command.Call, op zkstate.Op) (zkstate.Result, error) {
	results, err := c.Tree.Do(c.Ctx, op)
	if err != nil {
		return zkstate.Result{}, err
	}
	return results[0], explainZnodeError(op.Path, results[0].Err)
}

func explainZnodeError(path string, err error) error {
	switch {
	case errors.Is(err, zkstate.ErrNoNode):
		return &cluster.NotFoundError{Kind: "znode", Name: path}
	case errors.Is(err, zkstate.ErrNoAuth):
		return fmt.Errorf("not authorized to read znode %s; set KAFKA_OPTS to a JAAS file with ZooKeeper credentials: %w", path, err)
	}
	return err
}

// nodeDocument is a decoded znode.
type nodeDocument struct {
	Version int     `json:"version"`
	Path    string  `json:"path"`
	Family  *string `json:"family"` // null: not one of Kafka's
	Content any     `json:"content"`
	Text    *string `json:"text"` // the raw data, if the znode is not Kafka's or cannot be decoded
	Coded   *string `json:"text_base64,omitempty"`
	Problem *string `json:"problem"`
	nodeStat
}

// nodeStat is a znode's metadata.
type nodeStat struct {
	DataVersion  int32   `json:"data_version"`
	Children     int32   `json:"children"`
	ChildVersion int32   `json:"children_version"`
	ACLVersion   int32   `json:"acl_version"`
	Bytes        int32   `json:"bytes"`
	Session      *string `json:"session"` // of an ephemeral node
	Created      string  `json:"created_at"`
	Modified     string  `json:"modified_at"`
	CreatedBy    int64   `json:"created_zxid"`
	ModifiedBy   int64   `json:"modified_zxid"`
	ChildrenBy   int64   `json:"children_zxid"`
}

const statFields = "data_version, children, children_version, acl_version, bytes, " +
	"session (of an ephemeral node), created_at, modified_at, created_zxid, modified_zxid, children_zxid"

func nodeStatOf(s zkstate.Stat) nodeStat {
	out := nodeStat{s.Version, s.NumChildren, s.Cversion, s.Aversion, s.DataLength, nil, output.FormatMillis(s.Ctime), output.FormatMillis(s.Mtime), s.Czxid, s.Mzxid, s.Pzxid}
	if s.EphemeralOwner != 0 {
		out.Session = output.Textf("0x%x", uint64(s.EphemeralOwner))
	}
	return out
}

func nodeOf(path string, data []byte, stat zkstate.Stat) *nodeDocument {
	d := &nodeDocument{Version: documents.Version, Path: path, nodeStat: nodeStatOf(stat)}
	r := znode.Read(path, data, stat)
	if r.Family != "" {
		d.Family = &r.Family
	}
	d.Content = r.Content
	if r.Problem != nil {
		d.Problem = output.Textf("%v", r.Problem)
	}
	if d.Content == nil && len(data) > 0 {
		d.Text, d.Coded = recordrow.EncodeBytes(data)
	}
	return d
}

func (d *nodeDocument) Show(w io.Writer) {
	rows := [][]string{{"PATH", d.Path}}
	if d.Family != nil {
		rows = append(rows, []string{"FAMILY", *d.Family})
	}
	if d.Problem != nil {
		rows = append(rows, []string{"PROBLEM", *d.Problem})
	}
	switch {
	case d.Content != nil:
		rows = append(rows, flattened(d.Content)...)
	case d.Text != nil:
		rows = append(rows, []string{"text", *d.Text})
	case d.Coded != nil:
		rows = append(rows, []string{"text_base64", *d.Coded})
	}
	rows = append(rows, []string{"data_version", strconv.Itoa(int(d.DataVersion))},
		[]string{"children", strconv.Itoa(int(d.Children))}, []string{"modified_at", d.Modified})
	if d.Session != nil {
		rows = append(rows, []string{"session", *d.Session})
	}
	output.Columns(w, rows)
}

// flattened returns the fields of plain data as rows, in order. Nested fields get dotted names.
func flattened(content any) [][]string {
	text, err := output.AsJSON(content, true)
	if err != nil {
		return nil
	}
	var node yaml.Node
	if err := yaml.Unmarshal(text, &node); err != nil || len(node.Content) == 0 {
		return nil
	}
	var rows [][]string
	var walk func(name string, n *yaml.Node)
	walk = func(name string, n *yaml.Node) {
		deeper := func(part string) string {
			if name == "" {
				return part
			}
			return name + "." + part
		}
		switch {
		case n.Kind == yaml.MappingNode:
			for i := 0; i+1 < len(n.Content); i += 2 {
				walk(deeper(n.Content[i].Value), n.Content[i+1])
			}
		case n.Kind == yaml.SequenceNode && !slices.ContainsFunc(n.Content, func(c *yaml.Node) bool { return c.Kind != yaml.ScalarNode }):
			var values []string
			for _, c := range n.Content {
				values = append(values, c.Value)
			}
			rows = append(rows, []string{name, output.OrDash(strings.Join(values, ","))})
		case n.Kind == yaml.SequenceNode:
			for i, c := range n.Content {
				walk(deeper(strconv.Itoa(i)), c)
			}
		case n.Tag == "!!null":
			rows = append(rows, []string{name, "-"})
		default:
			rows = append(rows, []string{name, n.Value})
		}
	}
	walk("", node.Content[0])
	return rows
}

func zkGet() *cli.Command {
	return command.Spec{
		Name: "get", Usage: "show a znode's data", Arguments: "PATH", MinArgs: 1, MaxArgs: 1, Watchable: true, Backend: command.ZooKeeper,
		Help: `Shows a znode and decodes Kafka's data: broker registrations, topics, partition states, the controller, configs and quotas, ACLs, admin requests and notifications, producer ids, features and delegation tokens. Secrets are hidden. Exits with 1 if a Kafka znode has invalid data. --raw prints the bytes unchanged, including secrets.

It is read-only; use zookeeper-shell for changes. Like Kafka's tools, it authenticates with the Client section of the JAAS file in KAFKA_OPTS.

Fields: path, family (null: not one of Kafka's), content, text, problem, ` + statFields + `.

    barnabas zk get /brokers/topics/orders/partitions/0/state
    barnabas zk get /controller -o json | jq .content.broker`,
		Flags: []cli.Flag{&cli.BoolFlag{Name: "raw", Usage: "print only the raw bytes"}},
		Run: func(c *command.Call) (output.Document, error) {
			at, err := znodePath(c.Args().First())
			if err != nil {
				return nil, err
			}
			r, err := one(c, zkstate.Get(at))
			if err != nil {
				return nil, err
			}
			if c.Bool("raw") {
				_, err := c.App.Writer.Write(r.Data)
				return nil, err
			}
			d := nodeOf(at, r.Data, r.Stat)
			if d.Problem != nil {
				return d, command.Failed
			}
			return d, nil
		},
	}.Build()
}

type childrenDocument struct {
	Version  int      `json:"version"`
	Path     string   `json:"path"`
	Children []string `json:"children"`
}

func (d *childrenDocument) Show(w io.Writer) {
	for _, name := range d.Children {
		output.Columns(w, [][]string{{name}})
	}
}

// byNumber compares names, numerically if they are numbers.
func byNumber(a, b string) int {
	n, errA := strconv.ParseInt(a, 10, 64)
	m, errB := strconv.ParseInt(b, 10, 64)
	switch {
	case errA == nil && errB == nil:
		return int(min(max(n-m, -1), 1))
	case errA == nil:
		return -1
	case errB == nil:
		return 1
	}
	return strings.Compare(a, b)
}

func zkList() *cli.Command {
	return command.Spec{
		Name: "ls", Usage: "list the children of a znode", Arguments: "PATH", MinArgs: 1, MaxArgs: 1, Watchable: true, Backend: command.ZooKeeper,
		Help: `Lists the children of a znode; numeric names are sorted by value.

Fields: path, children.

    barnabas zk ls /brokers/ids`,
		Run: func(c *command.Call) (output.Document, error) {
			at, err := znodePath(c.Args().First())
			if err != nil {
				return nil, err
			}
			r, err := one(c, zkstate.Children(at))
			if err != nil {
				return nil, err
			}
			slices.SortFunc(r.Children, byNumber)
			return &childrenDocument{documents.Version, at, documents.List(r.Children)}, nil
		},
	}.Build()
}

type treeDocument struct {
	Version   int        `json:"version"`
	Path      string     `json:"path"`
	Nodes     []treeNode `json:"nodes"`
	Truncated bool       `json:"truncated"` // there are more znodes than the limit
}

type treeNode struct {
	Path      string  `json:"path"`
	Family    *string `json:"family"`
	Version   int32   `json:"data_version"`
	Bytes     int32   `json:"bytes"`
	Children  int32   `json:"children"`
	Ephemeral bool    `json:"ephemeral"`
}

func (d *treeDocument) Show(w io.Writer) {
	rows := [][]string{{"NODE", "VERSION", "BYTES", "FAMILY"}}
	depth := func(p string) int { return strings.Count(strings.TrimSuffix(p, "/"), "/") }
	for _, n := range d.Nodes {
		name := n.Path
		if deep := depth(n.Path) - depth(d.Path); deep > 0 {
			name = strings.Repeat("  ", deep) + path.Base(n.Path)
		}
		if n.Ephemeral {
			name += " (ephemeral)"
		}
		rows = append(rows, []string{name, strconv.Itoa(int(n.Version)), strconv.Itoa(int(n.Bytes)), output.TextOrDash(n.Family)})
	}
	output.Columns(w, rows)
	if d.Truncated {
		fmt.Fprintln(w, "... truncated; raise --max or lower --depth")
	}
}

// zkTreeCommand is `barnabas tree`.
func zkTreeCommand() *cli.Command {
	return command.Spec{
		Name: "tree", Usage: "list a znode and its descendants", Arguments: "[PATH]", MinArgs: 0, MaxArgs: 1, Backend: command.ZooKeeper,
		Help: `Lists a znode and its descendants level by level, up to --depth levels and --max znodes. Znodes created or deleted meanwhile may be missing.

Fields: path, nodes (path, family, data_version, bytes, children, ephemeral), truncated.

    barnabas zk tree /config --depth 2`,
		Flags: []cli.Flag{
			&cli.IntFlag{Name: "depth", Value: 64, Usage: "maximum number of levels below PATH"},
			&cli.IntFlag{Name: "max", Value: 10000, Usage: "maximum number of znodes"},
		},
		Run: func(c *command.Call) (output.Document, error) {
			from := "/"
			if c.NArg() > 0 {
				var err error
				if from, err = znodePath(c.Args().First()); err != nil {
					return nil, err
				}
			}
			if c.Int("max") < 1 || c.Int("depth") < 0 {
				return nil, command.UsageErrorf("--max must be at least 1 and --depth at least 0")
			}
			return walk(c, from, c.Int("depth"), c.Int("max"))
		},
	}.Build()
}

// walk reads the tree level by level, and pipelines the reads of each level.
func walk(c *command.Call, from string, depth, most int) (output.Document, error) {
	d := &treeDocument{Version: documents.Version, Path: from}
	children := map[string][]string{}
	nodes := map[string]treeNode{}
	level := []string{from}
	for deep := 0; len(level) > 0; deep++ {
		d.Truncated = len(nodes)+len(level) > most
		if d.Truncated {
			level = level[:most-len(nodes)]
		}
		ops := make([]zkstate.Op, len(level))
		for i, p := range level {
			ops[i] = zkstate.Children(p)
		}
		results, err := c.Tree.Do(c.Ctx, ops...)
		if err != nil {
			return nil, err
		}
		var next []string
		for i, r := range results {
			switch {
			case errors.Is(r.Err, zkstate.ErrNoNode) && deep > 0:
				continue // deleted in the meantime
			case r.Err != nil:
				return nil, explainZnodeError(level[i], r.Err)
			}
			n := treeNode{level[i], nil, r.Stat.Version, r.Stat.DataLength, r.Stat.NumChildren, r.Stat.EphemeralOwner != 0}
			if f := znode.Family(n.Path); f != "" {
				n.Family = &f
			}
			nodes[n.Path] = n
			slices.SortFunc(r.Children, byNumber)
			for _, name := range r.Children {
				children[n.Path] = append(children[n.Path], path.Join(n.Path, name))
			}
			next = append(next, children[n.Path]...)
		}
		level = next
		if d.Truncated || deep == depth {
			break
		}
	}
	var list func(p string)
	list = func(p string) {
		if n, read := nodes[p]; read {
			d.Nodes = append(d.Nodes, n)
			for _, child := range children[p] {
				list(child)
			}
		}
	}
	list(from)
	return d, nil
}

type statDocument struct {
	Version int     `json:"version"`
	Path    string  `json:"path"`
	Family  *string `json:"family"`
	nodeStat
}

func (d *statDocument) Show(w io.Writer) {
	output.Columns(w, append([][]string{{"PATH", d.Path}, {"FAMILY", output.TextOrDash(d.Family)}}, flattened(d.nodeStat)...))
}

func zkStat() *cli.Command {
	return command.Spec{
		Name: "stat", Usage: "show a znode's metadata", Arguments: "PATH", MinArgs: 1, MaxArgs: 1, Watchable: true, Backend: command.ZooKeeper,
		Help: `Shows a znode's versions, zxids, times and ephemeral owner. The created_zxid of a broker registration is the broker epoch. The data_version of a partition state is the partition epoch, and that of /controller_epoch fences the controller's writes.

Fields: path, family, ` + statFields + `.`,
		Run: func(c *command.Call) (output.Document, error) {
			at, err := znodePath(c.Args().First())
			if err != nil {
				return nil, err
			}
			r, err := one(c, zkstate.Exists(at))
			if err != nil {
				return nil, err
			}
			d := &statDocument{Version: documents.Version, Path: at, nodeStat: nodeStatOf(r.Stat)}
			if f := znode.Family(at); f != "" {
				d.Family = &f
			}
			return d, nil
		},
	}.Build()
}
