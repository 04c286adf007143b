package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"barnabas/config/textfile"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/sharestate"
	"barnabas/zkstate"
)

// Topic is the plan for one topic.
type Topic struct {
	Name        string      `json:"name"`
	ID          string      `json:"id"`
	InZooKeeper string      `json:"in_zookeeper"` // present, missing, or replaced if it has another id there
	Partitions  []Partition `json:"partitions"`
	// Overrides are the configs that the plan sets.
	Overrides []Override `json:"overrides"`
}

// The values of Topic.InZooKeeper.
const (
	Present  = "present"
	Missing  = "missing"
	Replaced = "replaced"
)

// evidence is what the reports show of the topics with one name.
type evidence struct {
	logs   []brokerLog
	remote []RemotePartition
	keptMs map[string]int64 // by topic id: the greatest age that a first segment has reached on a running broker
}

func (e *evidence) addAge(r Report, topicID string, oldestMs int64) {
	if oldestMs > 0 {
		e.keptMs[topicID] = max(e.keptMs[topicID], cmp.Or(r.StampedMs, r.ScannedMs)-oldestMs)
	}
}

// brokerLog is a replica with its broker.
type brokerLog struct {
	*Replica
	broker int32
}

func (p *planner) planTopics() {
	topics := map[string]*evidence{}
	of := func(name string) *evidence {
		if topics[name] == nil {
			topics[name] = &evidence{keptMs: map[string]int64{}}
		}
		return topics[name]
	}
	for _, name := range p.tree[zkstate.TopicsPath].Children {
		of(name)
	}
	for _, r := range p.reports {
		for i := range r.Replicas {
			e := of(r.Replicas[i].Topic)
			e.logs = append(e.logs, brokerLog{&r.Replicas[i], r.Broker})
			e.addAge(r, r.Replicas[i].TopicID, r.Replicas[i].OldestMs)
		}
	}
	if metadata := topics[remoteMetadataTopic]; metadata != nil {
		for _, logs := range byPartition(metadata.logs) {
			// A replica that is behind may still have segments that were deleted since.
			if best, _ := mostComplete(logs); best.Replica != nil {
				r := p.reports[slices.IndexFunc(p.reports, func(r Report) bool { return r.Broker == best.broker })]
				for _, remote := range best.Remote {
					e := of(remote.Topic)
					e.remote = append(e.remote, remote)
					e.addAge(r, remote.TopicID, remote.OldestMs)
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.TopicIDs)) {
		if topics[name] == nil {
			p.refuse("--topic-id names topic %s, which no report has", name)
		}
	}
	for i, name := range slices.Sorted(maps.Keys(topics)) {
		p.planTopic(name, *topics[name], i)
	}
	if topics[sharestate.Topic] != nil {
		p.note("The configs of share groups, such as share.isolation.level and the dead-letter topic, are only in ZooKeeper, as is %s. "+
			"Set those that it lacks before you start the share consumers.", groupconfig.AcceptsDeadLetters)
	}
	if len(p.stateTopics) > 0 {
		p.note("By their names, these topics have an application's state, so their retention stays off. Give them the cleanup.policy that "+
			"the application needs, usually compact: %s.", textfile.List(p.stateTopics, ", "))
	}
	if len(p.keptLonger) > 0 {
		p.note("These topics have remote segments or old records that the backup's configs or the brokers' defaults do not explain, so their "+
			"retention stays off. Set their retention.ms yourself, or cleanup.policy=compact if they had it; 'barnabas doctor' lists them "+
			"while retention.ms is -1: %s.", textfile.List(p.keptLonger, ", "))
	}
	if len(p.withLosses) > 0 {
		p.note("Records of these topics are lost or may be, which 'barnabas health' reports until you run 'barnabas log clear-loss': %s.",
			textfile.List(p.withLosses, ", "))
	}
	// A request in a backup may be about an earlier topic of the same name, or long since reversed.
	for _, name := range slices.Sorted(slices.Values(p.tree[zkstate.DeleteTopicsPath].Children)) {
		if e := topics[name]; e != nil && len(e.logs) > 0 {
			p.writes.ops = append(p.writes.ops, zkstate.Delete(zkstate.DeleteTopicPath(name), zkstate.AnyVersion))
			p.note("The deletion of topic %s is cancelled, since it has logs. Delete it again if it is not needed.", name)
		}
	}
	if p.exists(zkstate.ReassignPartitionsPath) {
		p.delete(zkstate.ReassignPartitionsPath)
		p.note("The reassignment in %s is cancelled.", zkstate.ReassignPartitionsPath)
	}
}

func byPartition(logs []brokerLog) (partitions [][]brokerLog) {
	for _, l := range logs {
		for int(l.Partition) >= len(partitions) {
			partitions = append(partitions, nil)
		}
		partitions[l.Partition] = append(partitions[l.Partition], l)
	}
	return partitions
}

// chooseID returns the id of the topic that stays, or false if none does. stored is ZooKeeper's.
func (p *planner) chooseID(name, stored string, inZooKeeper bool, e evidence) (id string, ok bool) {
	holders, uploaded := map[string][]int32{}, map[string]bool{}
	for _, l := range e.logs {
		if l.TopicID != "" && !slices.Contains(holders[l.TopicID], l.broker) {
			holders[l.TopicID] = append(holders[l.TopicID], l.broker)
		}
	}
	for _, r := range e.remote {
		uploaded[r.TopicID] = true
	}
	chosen, given := p.TopicIDs[name]
	switch ids := slices.Sorted(maps.Keys(holders)); {
	case given && holders[chosen] == nil && !uploaded[chosen]:
		p.refuse("no log or remote segment of topic %s has the id %s of --topic-id", name, textfile.Excerpt(chosen))
	case given:
		return chosen, true
	case len(ids) > 1:
		for i, id := range ids {
			ids[i] = fmt.Sprintf("%s on %s", id, phrase.Brokers(holders[id]))
		}
		p.refuse("topic %s was deleted and created again, and has logs with the ids %s. Choose one with --topic-id %[1]s=ID; "+
			"the other logs stay on their disks", name, strings.Join(ids, " and "))
	case len(ids) == 1:
		return ids[0], true
	case stored == "" && len(e.logs) > 0 && len(uploaded) > 0:
		p.refuse("the logs of topic %s have no topic id, and its remote segments have %s. Choose one with --topic-id %[1]s=ID",
			name, strings.Join(slices.Sorted(maps.Keys(uploaded)), " and "))
	case inZooKeeper || len(e.logs) > 0:
		return stored, true
	default:
		p.note("Topic %s has remote segments and no log, so it was deleted or all its replicas are lost. To create it, add --allow-empty "+
			"--topic-id %[1]s=%s.", name, strings.Join(slices.Sorted(maps.Keys(uploaded)), " or "))
	}
	return "", false
}

// planTopic plans one topic. shift spreads the preferred leaders of topics with few partitions.
func (p *planner) planTopic(name string, e evidence, shift int) {
	t := Topic{Name: name, InZooKeeper: Missing}
	var stored zkstate.TopicAssignment
	var storedID string
	if node, found := p.tree[zkstate.TopicPath(name)]; found {
		var err error
		if stored, err = zkstate.DecodeTopicAssignment(node.Data); err != nil {
			p.refuse("znode %s: %v; delete it, and it is rebuilt from the logs", zkstate.TopicPath(name), err)
			return
		}
		if t.InZooKeeper = Present; stored.ID != (topicref.TopicID{}) {
			storedID = stored.ID.String()
		}
	}
	var ok bool
	if t.ID, ok = p.chooseID(name, storedID, t.InZooKeeper == Present, e); !ok {
		return
	}
	if storedID != "" && storedID != t.ID {
		t.InZooKeeper, stored = Replaced, zkstate.TopicAssignment{}
	}
	e.logs = slices.DeleteFunc(e.logs, func(l brokerLog) bool { return l.TopicID != "" && l.TopicID != t.ID })
	e.remote = slices.DeleteFunc(e.remote, func(r RemotePartition) bool { return r.TopicID != t.ID })

	logs := byPartition(e.logs)
	count, factor := max(len(logs), p.configuredPartitions(t)), 1
	for index := range stored.Partitions {
		count = max(count, int(min(index, maxPartitions))+1)
	}
	for _, holders := range logs {
		factor = max(factor, len(holders))
	}
	usedEpochs := map[int32]int32{}
	for _, r := range e.remote {
		count, usedEpochs[r.Partition] = max(count, int(r.Partition)+1), r.HighestEpoch
	}
	logs = append(logs, make([][]brokerLog, count-len(logs))...)

	assignment := zkstate.TopicAssignment{Version: 2, Partitions: map[int32]zkstate.ReplicaAssignment{}}
	if t.ID != "" {
		assignment.Version = 3
		assignment.ID, _ = zkstate.ParseTopicID(t.ID) // checked when the report was read
	}
	var empty []string
	var unwritten []Partition
	var lost []extension.Loss
	changed, reassigning := t.ID != storedID, false
	for index := range int32(count) {
		before := stored.Partitions[index]
		for _, broker := range before.Replicas {
			p.requireReport(broker, "the assignment of topic "+name)
		}
		part := p.planPartition(name, index, logs[index], before, factor, shift)
		part.LeaderEpoch = p.nextLeaderEpoch(name, index, logs[index], usedEpochs[index])
		var written bool
		if part.LeaderEpoch, written = p.aboveStoredEpoch(name, part); !written {
			unwritten = append(unwritten, part)
		}
		if loss, found := p.lossOf(part, logs[index], before); found {
			lost = append(lost, loss)
		}
		t.Partitions, assignment.Partitions[index] = append(t.Partitions, part), zkstate.ReplicaAssignment{Replicas: part.Replicas}
		changed, reassigning = changed || !slices.Equal(part.Replicas, before.Replicas), reassigning || before.Reassigning()
		if len(logs[index]) == 0 && p.reported[part.ISR[0]] {
			empty = append(empty, strconv.Itoa(int(index)))
		}
	}
	p.noteEmpty(t, e, empty)
	if reassigning {
		p.note("The reassignment of topic %s is cancelled. Every broker with a log stays a replica.", name)
	}

	// The topic's znode comes after what depends on its old content, in case the run is interrupted.
	t.Overrides = p.planConfigs(t, e)
	p.putLosses(name, lost)
	for _, child := range p.tree[zkstate.TopicPartitionsPath(name)].Children {
		if index, err := strconv.Atoi(child); err == nil && index >= count && index <= math.MaxInt32 {
			p.delete(zkstate.PartitionStatePath(name, int32(index)))
			p.delete(zkstate.TopicPartitionPath(name, int32(index)))
		}
	}
	if changed || reassigning {
		p.put(zkstate.TopicPath(name), assignment.Encode())
	}
	for _, part := range unwritten {
		p.putState(name, part)
	}
	p.Topics = append(p.Topics, t)
}

// configuredPartitions returns the least partition count of an internal topic, whose keys are placed
// by that count. The config counts only if logs may be missing, since it may have been changed after
// the topic was created.
func (p *planner) configuredPartitions(t Topic) int {
	if t.InZooKeeper == Present || len(p.Lost) == 0 && !slices.ContainsFunc(p.reports, func(r Report) bool { return len(r.Replicas) == 0 }) {
		return 0
	}
	return int(min(p.reports[0].Configs.InternalTopics[t.Name].Partitions, maxPartitions))
}

func (p *planner) noteEmpty(t Topic, e evidence, empty []string) {
	if len(empty) == 0 {
		return
	}
	switch list := textfile.List(empty, ", "); {
	case len(e.logs) == 0 && t.InZooKeeper == Present:
		p.note("Topic %s has no log, so it was deleted after the backup or all its replicas are lost. It starts empty.", t.Name)
	case p.AllowEmpty:
		p.note("These partitions of topic %s have no log and start empty: %s.", t.Name, list)
	default:
		p.refuse("no report has these partitions of topic %s: %s. Check that every broker and disk was scanned, "+
			"or add --allow-empty to start them empty", t.Name, list)
	}
	if len(e.remote) > 0 {
		p.note("Topic %s has remote segments. Run 'barnabas recover attach' for its empty partitions before you start the brokers.", t.Name)
	}
}
