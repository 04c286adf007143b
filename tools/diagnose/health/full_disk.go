package health

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// diskFull tells whether a directory refuses produce requests, or its disk has no space for one more
// batch of the default maximum size.
func diskFull(d cluster.Dir) bool {
	return d.Full || d.Usable >= 0 && d.Usable < defaultMaxMessageBytes && d.Usable*100 < d.Total
}

const defaultMaxMessageBytes = 1<<20 + 12

// dirFindings reports log directories that are offline, full or filling.
func dirFindings(s *cluster.Snapshot) (found []finding.Finding) {
	for _, id := range slices.Sorted(maps.Keys(s.Dirs)) {
		for _, d := range s.Dirs[id] {
			f := finding.Finding{Severity: finding.Critical, Subjects: []string{brokerText(id) + ":" + d.Path}, About: []finding.Subject{finding.Directory(id, d.Path)}}
			switch forecast := forecastOf(s, id, d.Path); {
			case d.Err != nil:
				why := "after a failed read or write" // Kafka reports a full disk like a broken one
				if d.Full {
					why = "because its disk is full"
				} else if !errors.Is(d.Err, kerr.KafkaStorageError) {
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
			case forecast.Filling != "":
				in, _ := forecast.FullIn()
				f.Rule, f.Severity = "disk_filling", finding.Severity(forecast.Filling)
				f.Summary = fmt.Sprintf("the disk of log directory %s of broker %d will be full in about %s (an estimate): it grew by %s/s "+
					"in the last %s, and refuses produce requests after %s more", d.Path, id, phrase.Span(in), cluster.ByteCount(int64(forecast.Growth)),
					phrase.Span(extension.Age(forecast.WindowMs).Duration()), cluster.ByteCount(forecast.Headroom))
			default:
				continue
			}
			if d.Err == nil {
				if f.Partitions = partitionsLargestFirst(d); len(f.Partitions) > 0 {
					f.Summary += ". Its largest partitions are " + phrase.FirstFew(f.Partitions, 3)
				}
				f.Summary += otherFilesText(d)
			}
			f.About = append(f.About, partitionSubjects(f.Partitions)...)
			found = append(found, f)
		}
	}
	return found
}

// NeedsAllTopicConfigs reports whether a finding has to choose among all topics, as the advice for a full
// or filling disk does.
func NeedsAllTopicConfigs(s *cluster.Snapshot) bool { return len(dirFindings(s)) > 0 }

// otherFilesText says so if most of a disk's content is not the directory's replicas.
func otherFilesText(d cluster.Dir) string {
	var logs int64
	for _, r := range d.Replicas {
		logs += r.Size
	}
	if used := d.Total - d.Usable; logs < used/2 {
		return fmt.Sprintf(". Its replicas take only %s of the %s that are used or reserved", cluster.ByteCount(logs), cluster.ByteCount(used))
	}
	return ""
}

// forecastOf returns a broker's forecast for a log directory, or the zero value.
func forecastOf(s *cluster.Snapshot, id int32, path string) extension.Disk {
	if l := s.Liveness[id]; l != nil && l.Process != nil {
		if i := slices.IndexFunc(l.Process.Disks, func(d extension.Disk) bool { return d.Path == path }); i >= 0 {
			return l.Process.Disks[i]
		}
	}
	return extension.Disk{}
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

func (d doctor) fullDisks() []finding.Finding {
	f := finding.Finding{Rule: "disk_nearly_full", Severity: finding.Warning,
		Advice: "lower the retention of the largest topics, reassign partitions, or grow the disk", Inspect: []string{d.command("disk", "--by", "topic")}}
	if slices.ContainsFunc(d.s.Topics, cluster.Topic.Tiered) {
		f.Advice += "; for a tiered topic, lower only the local retention"
	}
	var disks []string
	for _, id := range slices.Sorted(maps.Keys(d.s.Dirs)) {
		for _, dir := range d.s.Dirs[id] {
			if diskLow(dir) && !diskFull(dir) {
				f.Add(brokerText(id)+":"+dir.Path, finding.Directory(id, dir.Path))
				// Brokers do not report how much of the rest is used and how much is reserved, so a
				// percentage of used space would contradict df.
				disks = append(disks, fmt.Sprintf("the disk of log directory %s of broker %d has only %s of %s (%d%%) free",
					dir.Path, id, cluster.ByteCount(dir.Usable), cluster.ByteCount(dir.Total), dir.Usable*100/dir.Total))
				largest := partitionsLargestFirst(dir)
				for _, name := range largest[:min(len(largest), 3)] {
					if !slices.Contains(f.Partitions, name) {
						f.Partitions = append(f.Partitions, name)
					}
				}
			}
		}
	}
	f.Summary = phrase.FirstFew(disks, 3) + ": a full disk stops the writes to its replicas"
	if len(f.Partitions) > 0 {
		f.Summary += ". The largest partitions are " + phrase.FirstFew(f.Partitions, 3)
	}
	return findingIfAffected(f)
}

// fullDiskRemedy suggests a lower retention for the largest topic in a full or filling log directory.
func (d doctor) fullDiskRemedy(f *finding.Finding) {
	at := f.About[0]
	dirs := d.s.Dirs[at.Broker]
	dir := dirs[slices.IndexFunc(dirs, func(dir cluster.Dir) bool { return dir.Path == at.Dir })]
	f.Advice, f.Inspect = finding.RuleOf(f.Rule).Remedy, []string{d.command("disk", "--by", "topic")}
	topic, size := d.topicToShorten(dir)
	// Only whole segments are deleted, so the limit must leave out at least the first.
	segment := numericTopicConfig(topic, "segment.bytes")
	keep, configs := min(size/2, size-segment), []string{}
	if keep <= 0 && f.Rule == "disk_filling" {
		// A small segment.bytes rolls the only segment, which is deleted when keep bytes have followed.
		share := forecastOf(d.s, at.Broker, at.Dir).Headroom / 8 / int64(max(len(topic.Partitions), 1))
		keep = max(min(size/2, share), numericTopicConfig(topic, "max.message.bytes"), defaultMaxMessageBytes)
		configs = []string{"--config", fmt.Sprint("segment.bytes=", keep)}
	}
	switch {
	case size == 0:
		f.Advice += ". No topic that retention can shorten is large here: look for other files"
	case !hasRetention(topic):
		f.Advice += ". Retention cannot shorten the largest topic, " + topic.Name + ", which is compacted or internal: " +
			"slow its producers, reassign it, or grow the disk"
	case mirrorstate.ByTopic(d.s.Mirrors)[topic.Name] != nil:
		f.Advice += ". The largest topic, " + topic.Name + ", is mirrored and gets its retention from the source: lower it there, reassign the topic, or grow the disk"
	case topic.Tiered() && copyDisabled(topic):
		f.Advice += ". Topic " + topic.Name + " uploads nothing, since it has remote.log.copy.disable=true"
	case topic.Tiered():
		f.Advice += ". The command lowers the local retention of topic " + topic.Name + ", which frees space once its uploads succeed"
		f.Commands = []string{d.alterTopic(topic.Name, append(configs, "--config", fmt.Sprint("local.retention.bytes=", max(keep, 0)))...)}
	case keep <= 0:
		f.Advice += ". The largest partition of topic " + topic.Name + " may have only one segment, which retention.bytes does not delete: " +
			"lower retention.ms, or delete all its records with `barnabas topic delete-records TOPIC:PARTITION --all`. " +
			"Deleting a part of a segment frees no space"
	default:
		f.Advice += ". The command deletes the oldest records of topic " + topic.Name + ", down to " + cluster.ByteCount(keep) + " in each partition"
		f.Commands = []string{d.alterTopic(topic.Name, append(configs, "--config", fmt.Sprint("retention.bytes=", keep))...)}
	}
	if f.Rule == "disk_filling" && len(f.Commands) > 0 {
		f.Advice += ". The space is free after file.delete.delay.ms"
	}
}

// topicToShorten returns the directory's largest topic and the size of its largest partition there.
// A topic without retention must be twice as large to be chosen. The size is 0 if no topic takes
// 1 % of the disk, which other files must then have filled.
func (d doctor) topicToShorten(dir cluster.Dir) (largest cluster.Topic, partitionSize int64) {
	sums, sizes := map[string]int64{}, map[string]int64{}
	for _, r := range dir.Replicas {
		sums[r.Partition.Topic] += r.Size
		sizes[r.Partition.Topic] = max(sizes[r.Partition.Topic], r.Size)
	}
	for _, t := range d.s.Topics {
		if !hasRetention(t) {
			sums[t.Name] /= 2
		}
		if sum := sums[t.Name]; sum > sums[largest.Name] && sum >= dir.Total/100 && t.Settings != nil {
			largest = t
		}
	}
	return largest, sizes[largest.Name]
}

func hasRetention(t cluster.Topic) bool {
	return !t.Internal && !topicref.OfBrokers(t.Name) && t.Settings["cleanup.policy"] == "delete"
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
