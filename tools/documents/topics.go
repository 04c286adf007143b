package documents

import "barnabas/tools/cluster"

// Topics is the document of `topic list`.
type Topics struct {
	Version int     `json:"version"`
	Topics  []Topic `json:"topics"`
}

// Topic is a row of Topics.
type Topic struct {
	Topic             string `json:"topic"`
	ID                string `json:"topic_id"` // "" if the brokers have no topic ids
	Internal          bool   `json:"internal"`
	Partitions        int    `json:"partitions"`
	ReplicationFactor int    `json:"replication_factor"`
	UnderReplicated   int    `json:"under_replicated_partitions"`
	Offline           int    `json:"offline_partitions"`
}

func topicOf(t cluster.Topic) Topic {
	line := Topic{Topic: t.Name, ID: t.ID, Internal: t.Internal, Partitions: len(t.Partitions), ReplicationFactor: t.ReplicationFactor}
	for _, p := range t.Partitions {
		if p.UnderReplicated() {
			line.UnderReplicated++
		}
		if p.Unavailable() {
			line.Offline++
		}
	}
	return line
}

// TopicsOf lists the given topics.
func TopicsOf(topics []cluster.Topic) *Topics {
	d := &Topics{Version, []Topic{}}
	for _, t := range topics {
		d.Topics = append(d.Topics, topicOf(t))
	}
	return d
}
