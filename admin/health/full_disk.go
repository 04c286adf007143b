package health

import (
	"fmt"
	"slices"

	"barnabas/admin/cluster"
)

// fullDiskRemedy suggests halving the largest partition in a full log directory that retention can
// shorten.
func (d doctor) fullDiskRemedy(f *Finding) {
	f.Advice = "grow the disk, delete other files or a topic, reassign partitions, or lower a retention; writes resume without a restart"
	f.Inspect = []string{d.command("disk", "--by", "topic")}
	var topic cluster.Topic
	var size int64
	//purecore:anyorder only one directory matches
	for id, dirs := range d.s.Dirs {
		for _, dir := range dirs {
			if brokerText(id)+":"+dir.Path != f.Subjects[0] {
				continue
			}
			for _, r := range dir.Replicas {
				// Retention cannot help if other files have filled the disk.
				if r.Size <= size || r.Size < dir.Total/100 {
					continue
				}
				if i := slices.IndexFunc(d.s.Topics, func(t cluster.Topic) bool { return t.Name == r.Partition.Topic }); i >= 0 && hasRetention(d.s.Topics[i]) {
					topic, size = d.s.Topics[i], r.Size
				}
			}
		}
	}
	switch {
	case size == 0:
		f.Advice += ". Retention does not shorten a compacted topic, and its compaction waits for free space"
	case topic.Tiered() && copyDisabled(topic):
		f.Advice += ". Topic " + topic.Name + " uploads nothing, since it has remote.log.copy.disable=true"
	case topic.Tiered():
		f.Advice += ". The command keeps less of topic " + topic.Name + " on the brokers, once its uploads succeed"
		f.Commands = []string{d.alterTopic(topic.Name, "--config", fmt.Sprint("local.retention.bytes=", size/2))}
	default:
		f.Advice += ". The command deletes the oldest records of topic " + topic.Name + ", up to half of its largest partition here"
		f.Commands = []string{d.alterTopic(topic.Name, "--config", fmt.Sprint("retention.bytes=", size/2))}
	}
}

func hasRetention(t cluster.Topic) bool {
	return !t.Internal && t.Name != cluster.RemoteMetadataTopic && t.Settings["cleanup.policy"] == "delete"
}

func replicasOnFullDisks(s *cluster.Snapshot) map[cluster.Replica]bool {
	full := map[cluster.Replica]bool{}
	for _, b := range s.Brokers {
		for _, dir := range s.Dirs[b.ID] {
			for _, r := range dir.Replicas {
				if dir.Full && !r.Future {
					full[cluster.Replica{Partition: r.Partition, Broker: b.ID}] = true
				}
			}
		}
	}
	return full
}
