package health

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/admin/cluster"
	"barnabas/internal/diagnose/finding"
)

// diskFull tells whether a directory refuses produce requests, or its disk has no space for one more
// batch of the default maximum size.
func diskFull(d cluster.Dir) bool {
	return d.Full || d.Usable >= 0 && d.Usable < defaultMaxMessageBytes && d.Usable*100 < d.Total
}

const defaultMaxMessageBytes = 1<<20 + 12

// dirFindings reports log directories that are offline or full.
func dirFindings(s *cluster.Snapshot) (found []Finding) {
	for _, id := range slices.Sorted(maps.Keys(s.Dirs)) {
		for _, d := range s.Dirs[id] {
			f := Finding{Severity: Critical, Subjects: []string{brokerText(id) + ":" + d.Path}, About: []finding.Subject{finding.Directory(id, d.Path)}}
			switch {
			case d.Err != nil:
				why := "after a disk error"
				if !errors.Is(d.Err, kerr.KafkaStorageError) {
					why = "(" + cluster.Explain(d.Err) + ")"
				}
				f.Rule, f.Summary = "failed_log_dirs", fmt.Sprintf("log directory %s of broker %d is offline %s", d.Path, id, why)
				// A broker does not say which replicas an offline directory holds, so list all its
				// offline replicas. If it has two offline directories, each finding therefore names
				// the partitions of both.
				f.Partitions = partitionsWith(s, func(p cluster.Partition) bool { return slices.Contains(p.Offline, id) })
				if len(f.Partitions) > 0 {
					f.Summary += ": the broker has offline replicas of " + countAndNames(f.Partitions)
				}
			case diskFull(d):
				f.Rule = "disk_full"
				f.Summary = fmt.Sprintf("the disk of log directory %s of broker %d is full: %s left", d.Path, id, cluster.ByteCount(d.Usable))
				if d.Full {
					f.Summary += ", so it refuses produce requests"
				}
				f.Partitions = partitionsLargestFirst(d)
				if len(f.Partitions) > 0 {
					f.Summary += ". Its largest partitions are " + firstNamesAndRestCount(f.Partitions)
				}
			default:
				continue
			}
			f.About = append(f.About, partitionSubjects(f.Partitions)...)
			found = append(found, f)
		}
	}
	return found
}

// partitionsLargestFirst returns the partitions in a log directory, largest first.
func partitionsLargestFirst(d cluster.Dir) (names []string) {
	bySize := func(a, b cluster.DirReplica) int { return cmp.Compare(b.Size, a.Size) }
	for _, r := range slices.SortedStableFunc(slices.Values(d.Replicas), bySize) {
		names = append(names, r.Partition.String())
	}
	return names
}

// diskLow reports whether less than 15 % of a disk is free.
func diskLow(d cluster.Dir) bool {
	return d.Err == nil && d.Total > 0 && d.Usable >= 0 && float64(d.Usable) < 0.15*float64(d.Total)
}

func (d doctor) fullDisks() []Finding {
	f := Finding{Rule: "disk_nearly_full", Severity: Warning,
		Advice: "lower the retention of the largest topics, reassign partitions, or grow the disk", Inspect: []string{d.command("disk", "--by", "topic")}}
	if slices.ContainsFunc(d.s.Topics, cluster.Topic.Tiered) {
		f.Advice += "; for a tiered topic, lower only the local retention"
	}
	var disks []string
	for _, id := range slices.Sorted(maps.Keys(d.s.Dirs)) {
		for _, dir := range d.s.Dirs[id] {
			if diskLow(dir) && !diskFull(dir) {
				f.Add(brokerText(id)+":"+dir.Path, finding.Directory(id, dir.Path))
				disks = append(disks, fmt.Sprintf("the disk of log directory %s of broker %d is %d%% full", dir.Path, id, (dir.Total-dir.Usable)*100/dir.Total))
				largest := partitionsLargestFirst(dir)
				for _, name := range largest[:min(len(largest), 3)] {
					if !slices.Contains(f.Partitions, name) {
						f.Partitions = append(f.Partitions, name)
					}
				}
			}
		}
	}
	f.Summary = firstNamesAndRestCount(disks) + ": a full disk stops the writes to its replicas"
	if len(f.Partitions) > 0 {
		f.Summary += ". The largest partitions are " + firstNamesAndRestCount(f.Partitions)
	}
	return findingIfAffected(f)
}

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
