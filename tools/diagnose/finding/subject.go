package finding

import (
	"encoding/json"
	"fmt"
)

// Kind says which fields of a Subject are set.
type Kind string

// The kinds.
const (
	KindCluster   Kind = "cluster"
	KindZooKeeper Kind = "zookeeper"
	KindBroker    Kind = "broker"
	KindDirectory Kind = "directory"
	KindTopic     Kind = "topic"
	KindPartition Kind = "partition"
	KindGroup     Kind = "group"
	KindClient    Kind = "client"
	KindMirror    Kind = "mirror"
)

// Subject is a part of a cluster, or one of its clients.
type Subject struct {
	Kind      Kind   `json:"kind"`
	Broker    int32  `json:"broker"`
	Dir       string `json:"dir,omitempty"`
	Topic     string `json:"topic,omitempty"`
	Partition int32  `json:"partition"`
	Group     string `json:"group,omitempty"`
	ClientID  string `json:"client_id,omitempty"`
	Principal string `json:"principal,omitempty"`
	Host      string `json:"host,omitempty"`
	Mirror    string `json:"mirror,omitempty"`
}

// Cluster is the cluster as a whole.
func Cluster() Subject { return Subject{Kind: KindCluster} }

// ZooKeeper is the ensemble.
func ZooKeeper() Subject { return Subject{Kind: KindZooKeeper} }

// Broker is a broker, with its log directories.
func Broker(id int32) Subject { return Subject{Kind: KindBroker, Broker: id} }

// Brokers is Broker for each id.
func Brokers(ids ...int32) (list []Subject) {
	for _, id := range ids {
		list = append(list, Broker(id))
	}
	return list
}

// Directory is a log directory.
func Directory(broker int32, path string) Subject {
	return Subject{Kind: KindDirectory, Broker: broker, Dir: path}
}

// Topic is a topic, with its partitions.
func Topic(name string) Subject { return Subject{Kind: KindTopic, Topic: name} }

// Partition is a partition.
func Partition(topic string, id int32) Subject {
	return Subject{Kind: KindPartition, Topic: topic, Partition: id}
}

// Group is a consumer group.
func Group(name string) Subject { return Subject{Kind: KindGroup, Group: name} }

// Mirror is a mirror.
func Mirror(name string) Subject { return Subject{Kind: KindMirror, Mirror: name} }

// ClientOf is a client.
func ClientOf(id, principal, host string) Subject {
	return Subject{Kind: KindClient, ClientID: id, Principal: principal, Host: host}
}

// owner is a partition's topic, a directory's broker, and any other subject itself.
func (s Subject) owner() Subject {
	switch s.Kind {
	case KindPartition:
		return Topic(s.Topic)
	case KindDirectory:
		return Broker(s.Broker)
	}
	return s
}

// Contains reports whether other is s, one of its partitions or one of its directories.
func (s Subject) Contains(other Subject) bool { return s == other || s == other.owner() }

func (s Subject) String() string {
	switch s.Kind {
	case KindBroker:
		return fmt.Sprint("broker ", s.Broker)
	case KindDirectory:
		return fmt.Sprintf("broker %d:%s", s.Broker, s.Dir)
	case KindPartition:
		return fmt.Sprintf("%s-%d", s.Topic, s.Partition)
	case KindMirror:
		return "mirror " + s.Mirror
	case KindZooKeeper:
		return "ZooKeeper"
	case KindCluster:
		return "cluster"
	}
	return s.Topic + s.Group + s.ClientID
}

// MarshalJSON writes a broker or partition number only for the kinds that have one, since 0 is valid.
func (s Subject) MarshalJSON() ([]byte, error) {
	type fields Subject
	out := struct {
		fields
		Broker    *int32 `json:"broker,omitempty"`
		Partition *int32 `json:"partition,omitempty"`
	}{fields: fields(s)}
	if s.owner().Kind == KindBroker {
		out.Broker = &s.Broker
	} else if s.Kind == KindPartition {
		out.Partition = &s.Partition
	}
	return json.Marshal(out)
}
