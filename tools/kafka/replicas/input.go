package replicas

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"barnabas/config/textfile"
	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/plan"
)

// reassignmentFile is the content of --reassignment-json-file, in file order.
type reassignmentFile struct {
	partitions []plan.Partition
	replicas   [][]int32
	dirs       map[cluster.Replica]string // for replicas with a target log directory
}

func (f reassignmentFile) targets() plan.Assignment {
	a := plan.Assignment{}
	for i, p := range f.partitions {
		a[p] = f.replicas[i]
	}
	return a
}

// topics lists the topics of the partitions, sorted.
func (f reassignmentFile) topics() []string {
	var names []string
	for _, p := range f.partitions {
		names = append(names, p.Topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func readReassignment(file cli.JSONValue) (reassignmentFile, error) {
	f := reassignmentFile{dirs: map[cluster.Replica]string{}}
	if err := cli.CheckVersion(file); err != nil {
		return f, err
	}
	field, there, err := file.Field("partitions")
	if err != nil {
		return f, err
	}
	if !there {
		return f, &cli.AdminCommandError{Reason: `Partition reassignment list cannot be empty: the file has no field "partitions". ` +
			`Give the plan that --generate prints, such as {"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1,2]}]}`}
	}
	list, err := field.List()
	if err != nil {
		return f, err
	}
	for item := range list {
		p, err := cli.ReadPartition(item)
		if err != nil {
			return f, err
		}
		replicas, dirs, err := readReplicas(item, p)
		if err != nil {
			return f, err
		}
		f.partitions, f.replicas = append(f.partitions, p), append(f.replicas, replicas)
		for i, dir := range dirs {
			if dir != plan.AnyDir {
				f.dirs[cluster.Replica{Partition: p, Broker: replicas[i]}] = dir
			}
		}
	}
	return f, nil
}

func readReplicas(item cli.JSONValue, p plan.Partition) (replicas []int32, dirs []string, err error) {
	field, err := item.Required("replicas")
	if err != nil {
		return nil, nil, err
	}
	list, err := field.List()
	if err != nil {
		return nil, nil, err
	}
	for v := range list {
		id, err := v.ID()
		if err != nil {
			return nil, nil, err
		}
		replicas = append(replicas, id)
	}
	field, there, err := item.Field("log_dirs")
	if err != nil || !there {
		return replicas, nil, err
	}
	if list, err = field.List(); err != nil {
		return nil, nil, err
	}
	for v := range list {
		dir, err := v.Text()
		if err != nil {
			return nil, nil, err
		}
		dirs = append(dirs, dir)
	}
	if len(dirs) != len(replicas) {
		return nil, nil, &cli.AdminCommandError{Reason: fmt.Sprintf("Size of replicas list %s is different "+
			"from size of log dirs list %s for partition %v", scalaList(ids(replicas)), scalaList(dirs), p)}
	}
	return replicas, dirs, nil
}

// scalaList formats a list as the selected Kafka release does.
func scalaList(items []string) string {
	if cli.Compat39() {
		return "[" + strings.Join(items, ", ") + "]"
	}
	return "Buffer(" + strings.Join(items, ", ") + ")"
}

func ids(list []int32) []string {
	out := make([]string, len(list))
	for i, id := range list {
		out[i] = strconv.Itoa(int(id))
	}
	return out
}

// readReassignmentToExecute also refuses what cannot be carried out.
func readReassignmentToExecute(file cli.JSONValue) (reassignmentFile, error) {
	f, err := readReassignment(file)
	switch {
	case err != nil:
		return f, err
	case len(f.partitions) == 0:
		return f, &cli.AdminCommandError{Reason: "Partition reassignment list cannot be empty"}
	}
	for i, p := range f.partitions {
		if len(f.replicas[i]) == 0 {
			return f, &cli.AdminCommandError{Reason: fmt.Sprintf("Partition replica list cannot be empty: %v", p)}
		}
	}
	if twice := cli.Duplicates(f.partitions); len(twice) > 0 {
		return f, &cli.AdminCommandError{Reason: "Partition reassignment contains duplicate topic partitions: " + textfile.List(twice, ",")}
	}
	var repeated []string
	for i, p := range f.partitions {
		if twice := cli.Duplicates(f.replicas[i]); len(twice) > 0 {
			repeated = append(repeated, fmt.Sprintf("%v contains multiple entries for %s", p, phrase.Join(twice, ",")))
		}
	}
	if repeated != nil {
		return f, &cli.AdminCommandError{Reason: "Partition replica lists may not contain duplicate entries: " + textfile.List(repeated, ". ")}
	}
	return f, nil
}

// readTopicsToMove reads which topics --generate is for.
func readTopicsToMove(file cli.JSONValue) ([]string, error) {
	if err := cli.CheckVersion(file); err != nil {
		return nil, err
	}
	field, there, err := file.Field("topics")
	if err != nil {
		return nil, err
	}
	if !there {
		return nil, &cli.AdminCommandError{Reason: `The file of --topics-to-move-json-file has no field "topics". ` +
			`Give a list of topics, such as {"version":1,"topics":[{"topic":"t"}]}`}
	}
	list, err := field.List()
	if err != nil {
		return nil, err
	}
	var topics []string
	for item := range list {
		v, err := item.Required("topic")
		if err != nil {
			return nil, err
		}
		name, err := v.Text()
		if err != nil {
			return nil, err
		}
		topics = append(topics, name)
	}
	if twice := cli.Duplicates(topics); len(twice) > 0 {
		return nil, &cli.AdminCommandError{Reason: "List of topics to reassign contains duplicate entries: " + textfile.List(twice, ",")}
	}
	return topics, nil
}

// readBrokerList reads 1,2,3.
func readBrokerList(text string) ([]int32, error) {
	var list []int32
	for part := range strings.SplitSeq(text, ",") {
		n, err := strconv.ParseInt(part, 10, 32)
		if err != nil || n < 0 {
			return nil, &cli.ArgumentError{Reason: fmt.Sprintf("For input string: \"%s\"", part)}
		}
		list = append(list, int32(n))
	}
	if twice := cli.Duplicates(list); len(twice) > 0 {
		return nil, &cli.AdminCommandError{Reason: "Broker list contains duplicate entries: " + phrase.Join(twice, ",")}
	}
	return list, nil
}

// reassignmentJSON writes an assignment in the form that --reassignment-json-file reads.
func reassignmentJSON(a plan.Assignment) string { return string(cli.PlainJSON(a.File())) }

// ReadWithLogDirs reads a file as --execute does. dirs has the replicas with a log directory.
func ReadWithLogDirs(path string) (_ plan.Assignment, dirs map[cluster.Replica]string, _ error) {
	file, err := cli.ReadJSONFile(path)
	if err != nil {
		return nil, nil, err
	}
	requested, err := readReassignmentToExecute(file)
	return requested.targets(), requested.dirs, err
}

// ReadReassignment is ReadWithLogDirs, but refuses moves between directories of one broker: that is
// for kafka-reassign-partitions.
func ReadReassignment(path string) (plan.Assignment, error) {
	targets, dirs, err := ReadWithLogDirs(path)
	if err == nil && len(dirs) > 0 {
		err = errors.New("the file has log_dirs; use kafka-reassign-partitions to move replicas between log directories")
	}
	return targets, err
}
