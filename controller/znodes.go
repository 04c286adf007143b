package controller

import (
	"math"
	"strconv"
	"strings"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
	"barnabas/zkstate"
)

// This file converts between the core's values and znodes.

// topicNodeVersion is the format version that the controller writes in topic znodes. Kafka 2.8 and
// 3.9 write it at any inter.broker.protocol.version, and Kafka 2.4 can read it.
const topicNodeVersion = 3

// controllerNodeVersion is the format version of /controller. Kafka writes 2 since 3.4, and all
// earlier releases can read it.
const controllerNodeVersion = 2

// uncleanElectionKey is the topic configuration that allows a leader from outside the ISR.
const uncleanElectionKey = "unclean.leader.election.enable"

// decodeUncleanElection reads unclean.leader.election.enable from a topic's config. set reports
// whether the topic overrides it.
func decodeUncleanElection(data []byte) (value, set bool, err error) {
	config, err := zkstate.DecodeEntityConfig(data)
	if err != nil {
		return false, false, err
	}
	text, set := config[uncleanElectionKey]
	return strings.EqualFold(strings.TrimSpace(text), "true"), set, nil
}

// decodeMinISR reads min.insync.replicas from a topic's config. If the config is invalid, it
// returns a value that no ISR exceeds, so that fencing removes no ISR member.
func decodeMinISR(data []byte, byDefault int) int {
	config, err := zkstate.DecodeEntityConfig(data)
	n := byDefault
	if text, set := config["min.insync.replicas"]; set {
		n, err = strconv.Atoi(strings.TrimSpace(text))
	}
	if err != nil {
		return math.MaxInt
	}
	return n
}

func encodeState(l leadership) []byte {
	return l.limit.AddToState(zkstate.PartitionState{ControllerEpoch: l.controllerEpoch, Leader: l.leader, LeaderEpoch: l.leaderEpoch, ISR: l.isr,
		Recovering: l.recovery == recovering}.Encode())
}

func decodeState(r zkstate.Result) (leadership, error) {
	s, err := zkstate.DecodePartitionState(r.Data)
	if err != nil {
		return leadership{}, err
	}
	l := leadership{leader: s.Leader, leaderEpoch: s.LeaderEpoch, isr: lists.Distinct(s.ISR), controllerEpoch: s.ControllerEpoch, version: r.Stat.Version}
	l.limit = elr.InState(r.Data)
	if s.Recovering {
		l.recovery = recovering
	}
	return l, nil
}

func topicNode(t *topic) zkstate.TopicAssignment {
	node := zkstate.TopicAssignment{Version: topicNodeVersion, ID: t.id, Partitions: map[int32]zkstate.ReplicaAssignment{}}
	for _, id := range lists.SortedKeys(t.partitions) {
		a := t.partitions[id].assignment
		node.Partitions[id] = zkstate.ReplicaAssignment{Replicas: a.replicas, Adding: a.adding, Removing: a.removing}
	}
	return node
}

// brokerIDOf reads the id out of the path of a broker's registration.
func brokerIDOf(path string) (int32, bool) {
	name, ok := strings.CutPrefix(path, zkstate.BrokerIDsPath+"/")
	if !ok {
		return 0, false
	}
	return parseID(name)
}

func parseID(name string) (int32, bool) {
	id, err := strconv.ParseInt(name, 10, 32)
	return int32(id), err == nil && id >= 0
}

// topicOf parses the path of a topic's znode or of a partition's state znode. For a topic's znode,
// the partition is -1.
func topicOf(path string) (tp topicref.TopicPartition, ok bool) {
	rest, ok := strings.CutPrefix(path, zkstate.TopicsPath+"/")
	if !ok {
		return topicref.TopicPartition{}, false
	}
	parts := strings.Split(rest, "/")
	switch {
	case len(parts) == 1:
		return topicref.TopicPartition{Topic: parts[0], Partition: -1}, true
	case len(parts) == 4 && parts[1] == "partitions" && parts[3] == "state":
		id, ok := parseID(parts[2])
		return topicref.TopicPartition{Topic: parts[0], Partition: id}, ok
	}
	return topicref.TopicPartition{}, false
}

// topicZnodeOf parses the path of a topic's own znode.
func topicZnodeOf(path string) (name string, ok bool) {
	tp, ok := topicOf(path)
	return tp.Topic, ok && tp.Partition < 0
}
