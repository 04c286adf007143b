package plans

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"barnabas/config/textfile"
	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/runner"
	"barnabas/tools/input/pasted"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

// planGoal is one tab of the planner.
type planGoal struct {
	Name, Title, Help string
	fields            []core.Field
	solve             func(w *cluster.World, in url.Values) (plan.Assignment, error)
}

var scopeFields = []core.Field{
	{Name: "topics", Label: "Topics", Kind: "text", Help: "names, separated by spaces or commas; empty for all topics"},
	{Name: "match", Label: "Or topics matching", Kind: "text", Help: "a regular expression for the whole name, such as orders-.*"},
}

func planGoals() []planGoal {
	scoped := func(fields ...core.Field) []core.Field { return append(fields, scopeFields...) }
	brokers := func(name, label, help string) core.Field {
		return core.Field{Name: name, Label: label, Kind: "text", Help: help}
	}
	plain := func(solve func(plan.Cluster) (plan.Assignment, error)) func(*cluster.World, url.Values) (plan.Assignment, error) {
		return func(w *cluster.World, _ url.Values) (plan.Assignment, error) { return solve(w.Placement()) }
	}
	return []planGoal{
		{"drain", "Drain brokers", "Moves all replicas off brokers, which may be down. No other replica moves.",
			scoped(brokers("brokers", "Brokers to drain", "ids, such as 3,4"), brokers("to", "Target brokers", "empty for all others")), solveDrain},
		{"fill", "Fill new brokers", "Moves replicas from the brokers with the most until the counts are even.",
			scoped(brokers("brokers", "Brokers to fill", "ids, such as 4,5")), solveFill},
		{"replace", "Replace a broker", "The new broker takes the old one's position in each replica list. The old one may be down.",
			scoped(brokers("brokers", "Old broker", ""), brokers("to", "New broker", "")), solveReplace},
		{"rf", "Replication factor", "Adds or removes followers so that racks and brokers stay even.",
			scoped(core.Field{Name: "factor", Label: "Replication factor", Kind: "number"}), solveFactor},
		{"racks", "Spread over racks", "Moves only partitions with more replicas in one rack than necessary.", scoped(), plain(plan.Cluster.SpreadRacks)},
		{"spread", "Balance replicas", "Balances racks, replicas, bytes and leaders, and copies few bytes.", scoped(), plain(plan.Cluster.Spread)},
		{"leaders", "Balance leaders", "Changes only the order of replicas. No data is copied.", scoped(), plain(plan.Cluster.EvenLeaders)},
		{"bytes", "Balance disk usage", "Moves replicas from the fullest brokers to the emptiest.", scoped(), plain(plan.Cluster.EvenBytes)},
		{"edit", "Edit replicas", "Lists the partitions of topics, with replica lists that you can change.", scoped(), solveEdit},
		{"json", "Paste a JSON plan", "Takes the file format of kafka-reassign-partitions and of barnabas plan.",
			[]core.Field{{Name: "json", Label: "Plan", Kind: "lines", Help: `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2,3]}]}`}}, solveJSON},
	}
}

func goalNamed(name string) (planGoal, error) {
	for _, g := range planGoals() {
		if g.Name == name {
			return g, nil
		}
	}
	return planGoal{}, core.BadRequest("%.80q is not a goal of the planner", name)
}

// describe names a plan in the history.
func (g planGoal) describe(in url.Values) string {
	text, topics := g.Title, " · topics: "
	if g.Name == "drain" && len(core.ListItems(in.Get("brokers"))) == 1 {
		text = "Drain broker"
	}
	if len(core.ListItems(in.Get("topics"))) == 1 {
		topics = " · topic: "
	}
	for _, part := range [][2]string{{"brokers", " "}, {"factor", " "}, {"to", " → "}, {"topics", topics}, {"match", " · topics matching "}} {
		if value := strings.TrimSpace(in.Get(part[0])); value != "" {
			text += part[1] + textfile.Excerpt(value)
		}
	}
	return text
}

// selectionIn returns the topics and the regular expression of a form.
func selectionIn(in url.Values) (topics []string, match string) {
	return core.ListItems(in.Get("topics")), strings.TrimSpace(in.Get("match"))
}

// selectTopics restricts the world's movable partitions. Without topics and match, all can move.
func selectTopics(w *cluster.World, topics []string, match string) error {
	if len(topics) == 0 && match == "" {
		return nil
	}
	if _, err := regexp.Compile(match); err != nil {
		return err
	}
	pattern, err := regexp.Compile("^(?:" + match + ")$")
	w.Moves = func(p plan.Partition) bool { return slices.Contains(topics, p.Topic) || pattern.MatchString(p.Topic) }
	return err
}

// limitScope selects the topics that the form names, which must exist.
func limitScope(w *cluster.World, in url.Values) error {
	topics, match := selectionIn(in)
	if err := selectTopics(w, topics, match); err != nil || w.Moves == nil {
		return err
	}
	for _, topic := range topics {
		if !slices.ContainsFunc(w.Partitions, func(p plan.Placed) bool { return p.Topic == topic }) {
			return &cluster.NotFoundError{Kind: "topic", Name: topic}
		}
	}
	if !slices.ContainsFunc(w.Partitions, func(p plan.Placed) bool { return w.Moves(p.Partition) }) {
		return fmt.Errorf("no topic matches %.80q", match)
	}
	return nil
}

func parseBrokerIDs(text string) (ids []int32, err error) {
	for _, word := range core.ListItems(text) {
		id, err := strconv.ParseInt(word, 10, 32)
		if err != nil || id < 0 {
			return nil, fmt.Errorf("%.80q is not a broker id", word)
		}
		if slices.Contains(ids, int32(id)) {
			return nil, fmt.Errorf("broker %d is listed twice", id)
		}
		ids = append(ids, int32(id))
	}
	return ids, nil
}

// brokersIn reads at least one broker id. A broker that is down is accepted if mayBeDown is set
// and the cluster knows it.
func brokersIn(w *cluster.World, text string, mayBeDown bool) ([]int32, error) {
	ids, err := parseBrokerIDs(text)
	if err == nil && len(ids) == 0 {
		err = errors.New("a broker id is required")
	}
	for _, id := range ids {
		if !w.IsAlive(id) && (!mayBeDown || !w.Knows(id)) {
			return nil, reassignment.CheckAlive(w, id)
		}
	}
	return ids, err
}

func drainIn(w *cluster.World, in url.Values) (d runner.Drain, err error) {
	d.Topics, d.Match = selectionIn(in)
	d.Brokers, err = brokersIn(w, in.Get("brokers"), true)
	if err == nil {
		d.To, err = parseBrokerIDs(in.Get("to"))
	}
	return d, err
}

func solveDrain(w *cluster.World, in url.Values) (plan.Assignment, error) {
	d, err := drainIn(w, in)
	if err != nil {
		return nil, err
	}
	return d.Plan(w)
}

func solveFill(w *cluster.World, in url.Values) (plan.Assignment, error) {
	ids, err := brokersIn(w, in.Get("brokers"), false)
	if err != nil {
		return nil, err
	}
	return w.Placement().Fill(ids)
}

func solveReplace(w *cluster.World, in url.Values) (plan.Assignment, error) {
	old, err := brokersIn(w, in.Get("brokers"), true)
	if err != nil {
		return nil, err
	}
	by, err := brokersIn(w, in.Get("to"), false)
	if err != nil {
		return nil, err
	}
	if len(old) != 1 || len(by) != 1 || old[0] == by[0] {
		return nil, errors.New("enter one old broker and one other, new broker")
	}
	return w.Placement().Replace(old[0], by[0])
}

var errNoScope = errors.New("enter the topics, or a regular expression such as .* for all")

func solveFactor(w *cluster.World, in url.Values) (plan.Assignment, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(in.Get("factor")), 10, 16)
	if err != nil || n < 1 {
		return nil, fmt.Errorf("%.80q is not a replication factor", in.Get("factor"))
	}
	if w.Moves == nil {
		return nil, errNoScope
	}
	return w.Factor(int(n))
}

func solveEdit(w *cluster.World, _ url.Values) (plan.Assignment, error) {
	if w.Moves == nil {
		return nil, errNoScope
	}
	to := plan.Assignment{}
	for _, p := range w.Partitions {
		if w.Moves(p.Partition) {
			to[p.Partition] = p.Replicas
		}
	}
	return to, nil
}

func solveJSON(_ *cluster.World, in url.Values) (plan.Assignment, error) {
	var file struct {
		Version    *int
		Partitions []struct {
			plan.FilePartition
			Partition *int32 `json:"partition"`
		}
	}
	text, err := pasted.Plan([]byte(strings.TrimPrefix(in.Get("json"), "\ufeff")))
	if err != nil {
		return nil, fmt.Errorf("the plan is not valid JSON: %w", err)
	}
	if err := json.Unmarshal(text, &file); err != nil {
		if fault := pasted.JSONFault(text); fault != "" {
			return nil, errors.New("the plan is not valid JSON: " + fault)
		}
		if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return nil, fmt.Errorf("the plan has an unexpected %s before byte %d", textfile.Excerpt(mismatch.Value), mismatch.Offset)
		}
		return nil, fmt.Errorf("the plan is not valid JSON: %w", err)
	}
	if file.Version != nil && *file.Version != 1 {
		return nil, fmt.Errorf("version %d of the plan format is not supported", *file.Version)
	}
	if len(file.Partitions) == 0 {
		return nil, errors.New("the plan lists no partitions")
	}
	to := plan.Assignment{}
	for i, entry := range file.Partitions {
		if entry.Topic == "" || entry.Partition == nil {
			return nil, fmt.Errorf("entry %d of the plan lacks its topic or partition", i+1)
		}
		at := plan.Partition{Topic: entry.Topic, ID: *entry.Partition}
		if _, twice := to[at]; twice {
			return nil, fmt.Errorf("partition %v is listed twice", at)
		}
		if slices.ContainsFunc(entry.LogDirs, func(dir string) bool { return dir != plan.AnyDir }) {
			return nil, fmt.Errorf("partition %v names log_dirs: use kafka-reassign-partitions to move replicas between log directories", at)
		}
		to[at] = entry.Replicas
	}
	return to, nil
}
