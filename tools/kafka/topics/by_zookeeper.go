package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
)

// byZooKeeper implements --zookeeper, as before 3.0: the controller acts on the znodes that it
// writes.
type byZooKeeper struct {
	cmd   cli.Command
	zk    *zkstate.Client
	admin *admin.Admin
}

func openTopicsByZooKeeper(cmd cli.Command, servers string) (topicService, error) {
	zk, err := connect.ZooKeeper(servers, "", "")
	if err != nil {
		return nil, err
	}
	adm, err := connect.NewAdmin(zk, nil, cmd.Stderr)
	if err != nil {
		zk.Close()
		return nil, err
	}
	return &byZooKeeper{cmd, zk, adm}, nil
}

func (s *byZooKeeper) finish(err error) error {
	s.zk.Close()
	return err
}

func (s *byZooKeeper) create(a topicArgs) error {
	spec := admin.TopicSpec{Name: a.topic, Partitions: a.partitions, ReplicationFactor: a.replicationFactor}
	if a.partitions < 1 && a.assignment == nil {
		return &cli.ArgumentError{Reason: "Number of partitions must be larger than 0."}
	}
	if a.replicationFactor < 1 && a.assignment == nil {
		return &cli.ArgumentError{Reason: "Replication factor must be larger than 0."}
	}
	if a.assignment != nil {
		spec.Assignment = map[int32][]int32{}
		for i, replicas := range a.assignment {
			spec.Assignment[int32(i)] = replicas
		}
	}
	for _, c := range a.configs {
		name, value, _ := strings.Cut(c, "=")
		value = strings.TrimSpace(value)
		spec.Configs = append(spec.Configs, admin.ConfigEntry{Name: strings.TrimSpace(name), Value: &value})
	}
	if reason := illegalName(a.topic); reason != "" {
		return &cli.ArgumentError{Reason: reason}
	}
	return s.admin.CreateTopics(context.Background(), []admin.TopicSpec{spec}, false)[0].Err
}

const longestName = 249

// illegalName returns why a topic name is invalid, worded as in the releases that had --zookeeper.
func illegalName(name string) string {
	switch {
	case name == "":
		return "Topic name is illegal, it can't be empty"
	case name == "." || name == "..":
		return `Topic name cannot be "." or ".."`
	case len(name) > longestName:
		return fmt.Sprintf("Topic name is illegal, it can't be longer than %d characters, topic name: %s", longestName, name)
	case strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") != "":
		return fmt.Sprintf(`Topic name "%s" is illegal, it contains a character other than ASCII alphanumerics, '.', '_' and '-'`, name)
	}
	return ""
}

func (s *byZooKeeper) alter(a topicArgs, names []string) error {
	if err := knownConfigs(a.configs); err != nil {
		return err
	}
	for _, name := range names {
		var warnings strings.Builder // Kafka's tool prints them before its error
		if err := s.alterTopic(&warnings, name, a, true); err != nil {
			fmt.Fprint(s.cmd.Stdout, warnings.String())
			return err
		}
	}
	for _, name := range names {
		if err := s.alterTopic(s.cmd.Stdout, name, a, false); err != nil {
			return err
		}
	}
	return nil
}

func (s *byZooKeeper) alterTopic(out io.Writer, name string, a topicArgs, validateOnly bool) error {
	if len(a.configs) > 0 || len(a.deleteConfigs) > 0 {
		fmt.Fprintln(out, "WARNING: Altering topic configuration from this script has been deprecated and may be removed in future releases.")
		fmt.Fprintln(out, "         Going forward, please use kafka-configs.sh for this functionality")
		if err := s.alterConfig(name, a, validateOnly); err != nil {
			return err
		}
		if !validateOnly {
			fmt.Fprintf(out, "Updated config for topic %s.\n", name)
		}
	}
	if a.partitions < 0 {
		return nil
	}
	if cluster.IsInternal(name) { // the partition count determines each group's and transaction's coordinator
		return &cli.ArgumentError{Reason: fmt.Sprintf("The number of partitions for the internal topic %s cannot be changed.", name)}
	}
	fmt.Fprintln(out, "WARNING: If partitions are increased for a topic that has a key, the partition logic or ordering of the messages will be affected")
	if err := s.addPartitions(name, a, validateOnly); err != nil || validateOnly {
		return err
	}
	fmt.Fprintln(out, "Adding partitions succeeded!")
	return nil
}

func (s *byZooKeeper) alterConfig(name string, a topicArgs, validateOnly bool) error {
	var ops []admin.ConfigOp
	for _, c := range a.configs {
		key, value, _ := strings.Cut(c, "=")
		value = strings.TrimSpace(value)
		ops = append(ops, admin.ConfigOp{Name: strings.TrimSpace(key), Op: admin.OpSet, Value: &value})
	}
	for _, key := range a.deleteConfigs {
		ops = append(ops, admin.ConfigOp{Name: strings.TrimSpace(key), Op: admin.OpDelete})
	}
	return s.admin.IncrementalAlterConfigs(context.Background(),
		[]admin.IncrementalSpec{{Resource: admin.Resource{Type: admin.ResourceTopic, Name: name}, Ops: ops}}, validateOnly)[0].Err
}

func (s *byZooKeeper) addPartitions(name string, a topicArgs, validateOnly bool) error {
	current, err := s.read(name)
	if err != nil {
		return err
	}
	if have := len(current.Partitions); int(a.partitions) <= have {
		return &cli.ArgumentError{Reason: fmt.Sprintf("The number of partitions for a topic can only be increased. "+
			"Topic %s currently has %d partitions, %d would not be an increase.", name, have, a.partitions)}
	}
	spec := admin.PartitionsSpec{Name: name, Count: a.partitions}
	if len(a.assignment) > len(current.Partitions) {
		spec.Assignment = a.assignment[len(current.Partitions):]
	}
	return s.admin.CreatePartitions(context.Background(), []admin.PartitionsSpec{spec}, validateOnly)[0].Err
}

// delete stops at the first internal topic, as Kafka's tool does.
func (s *byZooKeeper) delete(names []string) error {
	var refused error
	if at := slices.IndexFunc(names, cluster.IsInternal); at >= 0 {
		names, refused = names[:at], &cli.AdminOperationError{Reason: fmt.Sprintf(
			"Topic %s is a kafka internal topic and is not allowed to be marked for deletion.", names[at])}
	}
	cmd, flush := s.cmd.Buffered()
	defer flush()
	for _, r := range s.admin.DeleteTopics(context.Background(), names) {
		switch {
		case r.Err != nil:
			return r.Err
		case r.Already:
			fmt.Fprintf(cmd.Stdout, "Topic %s is already marked for deletion.\n", r.Name)
		default:
			fmt.Fprintf(cmd.Stdout, "Topic %s is marked for deletion.\nNote: This will have no impact if delete.topic.enable is not set to true.\n", r.Name)
		}
	}
	return refused
}

func (s *byZooKeeper) list() ([]string, map[string]bool, error) {
	ctx := context.Background()
	names, err := s.children(ctx, zkstate.TopicsPath)
	if err != nil {
		return nil, nil, err
	}
	marked, err := s.children(ctx, zkstate.DeleteTopicsPath)
	deleting := map[string]bool{}
	for _, name := range marked {
		deleting[name] = true
	}
	return names, deleting, err
}

func (s *byZooKeeper) children(ctx context.Context, path string) ([]string, error) {
	r, err := s.zk.One(ctx, zkstate.Children(path))
	if errors.Is(err, zkstate.ErrNoNode) {
		return nil, nil
	}
	return r.Children, err
}

func (s *byZooKeeper) describe(names []string, _ topicArgs) ([]topicDescription, error) {
	ids, err := s.children(context.Background(), zkstate.BrokerIDsPath)
	if err != nil {
		return nil, err
	}
	alive := map[string]bool{}
	for _, id := range ids {
		alive[id] = true
	}
	_, deleting, err := s.list()
	if err != nil {
		return nil, err
	}
	var described []topicDescription
	for _, name := range names {
		d, err := s.read(name)
		if errors.Is(err, zkstate.ErrNoNode) {
			continue // deleted since it was listed
		}
		if err != nil {
			return nil, err
		}
		d.deleting = deleting[name]
		for i := range d.Partitions {
			d.Partitions[i].LeaderAlive = alive[fmt.Sprint(d.Partitions[i].Leader)]
		}
		described = append(described, d)
	}
	return described, nil
}

// read reads a topic with its partitions' states and its configs, in one pipelined batch after its
// assignment.
func (s *byZooKeeper) read(name string) (topicDescription, error) {
	ctx := context.Background()
	r, err := s.zk.One(ctx, zkstate.Get(zkstate.TopicPath(name)))
	if err != nil {
		return topicDescription{}, err
	}
	topic, err := zkstate.DecodeTopicAssignment(r.Data)
	if err != nil {
		return topicDescription{}, err
	}
	d := topicDescription{Topic: cluster.Topic{Name: name}}
	if topic.ID != (topicref.TopicID{}) {
		d.ID = topic.ID.String()
	}
	var ids []int32
	for id := range topic.Partitions {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	ops := []zkstate.Op{zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, name))}
	for _, id := range ids {
		ops = append(ops, zkstate.Get(zkstate.PartitionStatePath(name, id)))
	}
	results, err := s.zk.Do(ctx, ops)
	if err != nil {
		return topicDescription{}, err
	}
	if results[0].Err == nil {
		overrides, err := zkstate.DecodeEntityConfig(results[0].Data)
		if err != nil {
			return topicDescription{}, err
		}
		for key, value := range overrides {
			d.configs = append(d.configs, cluster.Setting{Name: key, Value: value})
		}
		slices.SortFunc(d.configs, func(a, b cluster.Setting) int { return cmp.Compare(a.Name, b.Name) })
	}
	for i, id := range ids {
		p := cluster.Partition{ID: id, Leader: -1, Replicas: topic.Partitions[id].Replicas}
		if i == 0 {
			d.ReplicationFactor = len(p.Replicas)
		}
		if results[i+1].Err == nil {
			state, err := zkstate.DecodePartitionState(results[i+1].Data)
			if err != nil {
				return topicDescription{}, err
			}
			p.Leader, p.ISR, p.Eligible = state.Leader, state.ISR, elr.InState(results[i+1].Data).Eligible()
		}
		d.Partitions = append(d.Partitions, p)
	}
	return d, nil
}
