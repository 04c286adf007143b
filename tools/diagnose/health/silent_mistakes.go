package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/verdict"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// This file has the mistakes of applications that no error reports. Each may be intended, so all are notes.

// recentUse is how long after a topic's last use its clients count as present.
const recentUse = 15 * time.Minute

// hotPercent is the share from which one partition has nearly all.
const hotPercent = 95

// topicClients are the applications that use a topic.
type topicClients struct {
	writer, reader *clients.Client // the first with recent use
	written, read  bool            // at any time that the brokers know of
}

func (d doctor) clientsByTopic() map[string]*topicClients {
	use := map[string]*topicClients{}
	if d.s.Clients == nil {
		return use
	}
	for _, t := range d.s.Topics {
		if !topicref.OfBrokers(t.Name) {
			use[t.Name] = &topicClients{}
		}
	}
	for _, c := range d.s.Clients.Clients {
		for _, t := range c.Topics {
			u := use[t.Topic]
			if u == nil || c.Broker {
				continue
			}
			u.written = u.written || t.Written >= 0
			if u.writer == nil && t.Written.Within(recentUse) {
				u.writer = c
			}
			if c.IsPartOfBarnabas() { // an operator's look at the records makes no consumer
				continue
			}
			u.read = u.read || t.Read >= 0
			if u.reader == nil && t.Read.Within(recentUse) {
				u.reader = c
			}
		}
	}
	for _, name := range d.groupNames() {
		for _, p := range d.s.Groups[name] {
			if u := use[p.Partition.Topic]; u != nil {
				u.read = true
			}
		}
	}
	return use
}

// misspeltTopics finds the topics that a producer's or a consumer's typo has created.
func (d doctor) misspeltTopics() (found []finding.Finding) {
	const maxSuspects = 1000 // each is compared with all topics
	use, sizes := d.clientsByTopic(), d.partitionSizes()
	names := slices.Sorted(maps.Keys(use))
	filled := map[string]bool{}
	d.eachPartition(func(t cluster.Topic, _ cluster.Partition, name plan.Partition) {
		size, known := sizes[name]
		filled[t.Name] = filled[t.Name] || size > 0 || !known
	})
	reported, suspects := map[string]bool{}, 0
	for _, name := range names {
		u := use[name]
		unread, unwritten := u.writer != nil && !u.read, u.reader != nil && !u.written && !filled[name]
		if !unread && !unwritten || reported[name] || suspects == maxSuspects {
			continue
		}
		suspects++
		at := slices.IndexFunc(names, func(other string) bool {
			return (unread && use[other].read || unwritten && use[other].written) && nearlySame(name, other)
		})
		if at < 0 {
			continue
		}
		f := finding.Finding{Rule: "topic_maybe_misspelt", Inspect: []string{d.command("topic list")}}
		if unread {
			f.Summary = fmt.Sprintf("client %s writes to topic %s, which has no consumers, while topic %s has consumers", u.writer.Name(), name, names[at])
		} else {
			f.Summary = fmt.Sprintf("client %s reads topic %s, which has no records, while topic %s has producers", u.reader.Name(), name, names[at])
		}
		f.Summary += ": one of the names may be a typo"
		f.Add(name, finding.Topic(name))
		f.Add(names[at], finding.Topic(names[at]))
		reported[names[at]] = true
		found = append(found, f)
	}
	return found
}

// nearlySame reports whether two names differ only in case and separators, or by one wrong, missing or
// swapped letter. Digits and short words are left out: they tell versions, shards and regions apart.
func nearlySame(a, b string) bool {
	const shortestWord = 4
	if a == b || max(len(a)-len(b), len(b)-len(a)) > 2 {
		return false
	}
	wordsOf := func(name string) []string {
		return strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return r == '.' || r == '_' || r == '-' })
	}
	x, y := wordsOf(a), wordsOf(b)
	if strings.Join(x, "") == strings.Join(y, "") {
		return true
	}
	if len(x) != len(y) {
		return false
	}
	typos := 0
	for i := range x {
		if x[i] == y[i] {
			continue
		}
		if max(len(x[i]), len(y[i])) < shortestWord || !oneTypoApart(x[i], y[i]) {
			return false
		}
		typos++
	}
	return typos == 1
}

func oneTypoApart(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	swapped := len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
	return !strings.ContainsFunc(a+b, unicode.IsDigit) && (len(a) <= 1 && len(b) <= 1 || swapped)
}

// partitionSizes returns the size of each partition's largest replica.
func (d doctor) partitionSizes() map[plan.Partition]int64 {
	sizes := map[plan.Partition]int64{}
	for _, id := range slices.Sorted(maps.Keys(d.s.Dirs)) {
		for _, dir := range d.s.Dirs[id] {
			for _, r := range dir.Replicas {
				sizes[r.Partition] = max(sizes[r.Partition], r.Size)
			}
		}
	}
	return sizes
}

func (d doctor) hotPartitions() []finding.Finding {
	// Without keys, clients fill one partition for up to 64 KiB before they choose another.
	const leastBytes = 64 << 10
	f := finding.Finding{Rule: "partition_hot"}
	use, sizes := d.clientsByTopic(), d.partitionSizes()
	for _, t := range d.s.Topics {
		if len(t.Partitions) < 2 || use[t.Name] == nil || use[t.Name].writer == nil {
			continue
		}
		var hottest plan.Partition
		var total int64
		complete := true
		for _, p := range t.Partitions {
			name := plan.Partition{Topic: t.Name, ID: p.ID}
			size, known := sizes[name]
			complete = complete && known
			total += size
			if size > sizes[hottest] {
				hottest = name
			}
		}
		if size := sizes[hottest]; complete && size > leastBytes && 100*size >= hotPercent*total {
			f.Add(fmt.Sprintf("%v (%d %% of %s)", hottest, 100*size/total, partitionCountText(len(t.Partitions))), subjectOf(hottest))
		}
	}
	f.Summary = "one partition has nearly all the records of its topic, as with a constant key: " + phrase.FirstFew(f.Subjects, 3)
	return findingIfAffected(f)
}

// skippedRecords finds the consumers that have reset an offset by themselves. Their next commit removes
// the evidence for offsets_before_start.
func (d doctor) skippedRecords() []finding.Finding {
	if d.s.Clients == nil {
		return nil
	}
	f := finding.Finding{Rule: "records_skipped"}
	for _, c := range d.s.Clients.Clients {
		if c.Broker || c.IsPartOfBarnabas() || c.Has(clients.OutOfRange) {
			continue
		}
		for _, r := range c.Refusals {
			if r.Cause == extension.OutOfRange && !r.Hidden && r.Last.Within(extension.EpisodeGap) && len(f.Subjects) < maxClients {
				f.Add(fmt.Sprintf("topic %s, client %s", r.Name, c.Name()), finding.Topic(r.Name), finding.ClientOf(c.ID, c.Principal, c.Host))
			}
		}
	}
	f.Summary = "consumers asked for offsets outside the log (OFFSET_OUT_OF_RANGE), as when records expire unread: " + phrase.FirstFew(f.Subjects, 3)
	return findingIfAffected(f)
}

// longTransactions finds what holds back the consumers that have no group, or have not waited for long
// enough to be blocked.
func (d doctor) longTransactions() []finding.Finding {
	if len(d.s.LongTransactions) == 0 {
		return nil
	}
	blocked := map[plan.Partition]bool{} // group_blocked names their transaction
	for _, name := range d.groupNames() {
		if v := d.groupStatus(name); v.Status == verdict.Blocked {
			for _, p := range d.partitionsInVerdict(name, v) {
				blocked[p.Partition] = true
			}
		}
	}
	f := finding.Finding{Rule: "transaction_open_long"}
	for _, t := range d.s.LongTransactions {
		partitions := cluster.PartitionsOfTransaction(t)
		if len(partitions) == 0 || slices.ContainsFunc(partitions, func(p plan.Partition) bool { return blocked[p] }) {
			continue
		}
		var names []string
		for _, p := range partitions {
			names = append(names, p.String())
			f.About = append(f.About, subjectOf(p))
		}
		f.Add(fmt.Sprintf("%q on %s (transaction.timeout.ms=%d)", t.TransactionalID, phrase.FirstFew(names, 3), t.TimeoutMillis))
	}
	f.Summary = "transactions have been open for over a minute, and read_committed consumers cannot get past them: " + phrase.FirstFew(f.Subjects, 3)
	return findingIfAffected(f)
}

// retentionInSeconds finds a retention.ms that is a whole number of days if read as seconds, and
// an odd duration otherwise.
func (d doctor) retentionInSeconds() []finding.Finding {
	const secondsPerDay = 24 * 60 * 60
	f := finding.Finding{Rule: "retention_maybe_in_seconds"}
	mirrored := mirrorstate.ByTopic(d.s.Mirrors) // their retention is the source's
	for _, t := range d.s.Topics {
		retention := numericTopicConfig(t, "retention.ms")
		wholeDays := retention > 0 && retention%secondsPerDay == 0
		odd := retention%time.Minute.Milliseconds() != 0
		if wholeDays && odd && hasDeletePolicy(t) && mirrored[t.Name] == nil {
			kept := (time.Duration(retention) * time.Millisecond).Round(time.Second)
			f.Add(fmt.Sprintf("%s (%d is %s, not %s)", t.Name, retention, phrase.Duration(kept),
				phrase.Count(int(retention/secondsPerDay), "day")), finding.Topic(t.Name))
		}
	}
	f.Summary = "topics whose retention.ms looks like a number of seconds: " + phrase.FirstFew(f.Subjects, 3)
	return findingIfAffected(f)
}

// sharedGroupIDs finds the groups in which two applications seem to divide a topic's partitions.
func (d doctor) sharedGroupIDs() (found []finding.Finding) {
	for _, name := range slices.Sorted(maps.Keys(d.s.SharedGroups)) {
		shared := d.s.SharedGroups[name]
		f := finding.Finding{Rule: "group_maybe_shared", Inspect: d.describeGroup(name)}
		f.Add(name, finding.Group(name))
		f.Summary = fmt.Sprintf("two applications may share the group id %s, so that each gets only some partitions of %s: %s and %s have %s",
			name, shared.Topic, shared.Clients[0], shared.Clients[1], shared.Difference)
		found = append(found, f)
	}
	return found
}
