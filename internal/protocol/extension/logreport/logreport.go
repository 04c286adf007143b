// Package logreport is what brokers tell the controller about their logs, so that it can compare
// replicas before an election. It travels in a tagged field of LeaderAndIsr, which Kafka ignores.
// ../FORMAT.md has the layout.
package logreport

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

// tag is far above those that Kafka assigns, which count up from 0. Another layout needs another
// tag.
const (
	tag            = 0x4241
	lossesTag      = 0x4242
	comparedAllTag = 0x4248
	returnedTag    = 0x424c
	sameBootTag    = 0x424d
	eligibleTag    = 0x424f
	emptiedTag     = 0x4266
)

// RecoveryEpochMargin is what `barnabas recover` adds to the highest leader epoch that it finds. An
// epoch without records can leave no trace on a disk, yet running clients have seen it, and they ignore
// metadata with a lower one.
const RecoveryEpochMargin = 10_000

// PredatesRecovery reports whether a log was last written before a recovery that its leader's epoch
// follows. Half the margin is enough, since a log that was not scanned may have later epochs.
func PredatesRecovery(lastEpoch, leaderEpoch int32) bool {
	return int64(leaderEpoch)-int64(lastEpoch) >= RecoveryEpochMargin/2
}

// Doubt is why a replica may lack committed records at the end of its log. Its Level decides
// elections, and ShowsLoss how grave their finding is.
type Doubt int8

const (
	// None means that the replica has all that it had when its broker stopped.
	None Doubt = iota
	// Crashed means that the broker stopped uncleanly and has not heard of the partition since. It
	// is never reported: the first LeaderAndIsr request turns it into None or Unverified.
	Crashed
	// Unverified means that the broker stopped uncleanly while the ISR had other members. Nothing
	// shows a loss, and nothing local could.
	Unverified
	// Suspect means that the broker has found a sign of a loss.
	Suspect

	// Shortened is Unverified for a log that ends before the offset that the previous process reached.
	Shortened = Unverified | variant
	// Outdated is Suspect only because the log directory is new or an older copy. The log itself
	// shows no loss.
	Outdated = Suspect | variant

	variant = 4
)

// Level returns None, Crashed, Unverified or Suspect, which are in the order of increasing doubt.
func (d Doubt) Level() Doubt { return d &^ variant }

// ShowsLoss reports whether the log itself is missing, or is shorter than it was.
func (d Doubt) ShowsLoss() bool { return d == Suspect || d == Shortened }

// And returns the doubt about a replica to which both apply.
func (d Doubt) And(other Doubt) Doubt {
	both := max(d.Level(), other.Level())
	if both.ShowsLoss() != (d.ShowsLoss() || other.ShowsLoss()) {
		both |= variant
	}
	return both
}

// Epoch is a leader epoch with the first offset that was written in it.
type Epoch struct {
	Epoch int32
	Start int64
}

// MaxEpochs bounds Log.Epochs. Replicas diverge only near their ends.
const MaxEpochs = 8

// Log describes the end of one replica's log.
type Log struct {
	Doubt         Doubt
	End           int64
	HighWatermark int64
	// Committed is how far the log was committed according to the broker's checkpoints. It is above
	// End after a loss.
	Committed int64
	// Epochs are the last leader epochs that have records, the newest first.
	Epochs []Epoch
	// Returned marks the log with which a replica has come back to a partition that has a leader and
	// may have lost records. It is not for an election.
	Returned bool
	// SameBoot marks a log that is Unverified only because Kafka or an earlier release was killed, and
	// whose host has not rebooted since. It affects the finding, and not the election.
	SameBoot bool
	// Eligible marks an intact log with all records below the request's commit limit (package elr).
	Eligible bool
	// Emptied marks the only replica of a partition, if its log is missing and its log directory shows a loss.
	Emptied bool
}

// EpochAt returns the leader epoch of the record at an offset below End, if it is known.
func (l Log) EpochAt(offset int64) (epoch int32, known bool) {
	for _, e := range l.Epochs {
		if e.Start <= offset {
			return e.Epoch, true
		}
	}
	return -1, false
}

// LastEpoch returns the leader epoch of the last record, if it is known.
func (l Log) LastEpoch() (epoch int32, known bool) { return l.EpochAt(l.End - 1) }

// Report is the log of one partition in a response.
type Report struct {
	topicref.TopicPartition
	Log
}

// Ask marks a request as that of a controller that compares logs. compared are the partitions whose
// leader and ISR result from a comparison.
func Ask(req *kmsg.LeaderAndISRRequest, compared []topicref.TopicPartition) {
	setPartitions(&req.UnknownTags, tag, compared)
}

// Asked reads what Ask wrote. A malformed field counts as absent.
func Asked(req *kmsg.LeaderAndISRRequest) (compared map[topicref.TopicPartition]bool, asked bool) {
	return partitionsIn(&req.UnknownTags, tag)
}

// NameComparedAll names the partitions, if there are any, whose comparison had every replica's log.
func NameComparedAll(req *kmsg.LeaderAndISRRequest, partitions []topicref.TopicPartition) {
	if len(partitions) > 0 {
		setPartitions(&req.UnknownTags, comparedAllTag, partitions)
	}
}

// ComparedAll reads what NameComparedAll wrote. A malformed field counts as absent.
func ComparedAll(req *kmsg.LeaderAndISRRequest) map[topicref.TopicPartition]bool {
	partitions, _ := partitionsIn(&req.UnknownTags, comparedAllTag)
	return partitions
}

func setPartitions(tags *kmsg.Tags, tag uint32, partitions []topicref.TopicPartition) {
	out := kbin.AppendInt32(nil, int32(len(partitions)))
	for _, p := range partitions {
		out = appendPartition(out, p)
	}
	tags.Set(tag, out)
}

func partitionsIn(tags *kmsg.Tags, tag uint32) (map[topicref.TopicPartition]bool, bool) {
	r := readerOf(tags, tag)
	partitions := map[topicref.TopicPartition]bool{}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		partitions[readPartition(r)] = true
	}
	if r.Complete() != nil {
		return nil, false
	}
	return partitions, true
}

// NameLosses names the topics, if there are any, in which an election may have lost committed records.
// Their followers keep all that they truncate.
func NameLosses(req *kmsg.LeaderAndISRRequest, topics []string) {
	if len(topics) == 0 {
		return
	}
	out := kbin.AppendInt32(nil, int32(len(topics)))
	for _, topic := range topics {
		out = kbin.AppendString(out, topic)
	}
	req.UnknownTags.Set(lossesTag, out)
}

// NamedLosses reads what NameLosses wrote. A malformed field counts as absent.
func NamedLosses(req *kmsg.LeaderAndISRRequest) map[string]bool {
	r := readerOf(&req.UnknownTags, lossesTag)
	topics := map[string]bool{}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		topics[r.String()] = true
	}
	if r.Complete() != nil {
		return nil
	}
	return topics
}

// Attach adds reports to a response, if there are any.
func Attach(resp *kmsg.LeaderAndISRResponse, reports []Report) {
	attach(resp, tag, slices.DeleteFunc(slices.Clone(reports), func(r Report) bool { return r.Returned }))
	attach(resp, returnedTag, slices.DeleteFunc(slices.Clone(reports), func(r Report) bool { return !r.Returned }))
	flag(resp, sameBootTag, reports, func(r Report) bool { return r.SameBoot })
	flag(resp, eligibleTag, reports, func(r Report) bool { return r.Eligible })
	flag(resp, emptiedTag, reports, func(r Report) bool { return r.Emptied })
}

// flag names the partitions, if there are any, whose reports have a flag that their layout lacks.
func flag(resp *kmsg.LeaderAndISRResponse, tag uint32, reports []Report, isSet func(Report) bool) {
	var flagged []topicref.TopicPartition
	for _, r := range reports {
		if isSet(r) {
			flagged = append(flagged, r.TopicPartition)
		}
	}
	if len(flagged) > 0 {
		setPartitions(&resp.UnknownTags, tag, flagged)
	}
}

func attach(resp *kmsg.LeaderAndISRResponse, tag uint32, reports []Report) {
	if len(reports) == 0 {
		return
	}
	out := kbin.AppendInt32(nil, int32(len(reports)))
	for _, r := range reports {
		out = kbin.AppendInt8(appendPartition(out, r.TopicPartition), int8(r.Doubt))
		out = kbin.AppendInt64(kbin.AppendInt64(kbin.AppendInt64(out, r.End), r.HighWatermark), r.Committed)
		out = kbin.AppendInt32(out, int32(len(r.Epochs)))
		for _, e := range r.Epochs {
			out = kbin.AppendInt64(kbin.AppendInt32(out, e.Epoch), e.Start)
		}
	}
	resp.UnknownTags.Set(tag, out)
}

// Attached reads the reports for elections that Attach wrote. A malformed field counts as absent.
func Attached(resp *kmsg.LeaderAndISRResponse) map[topicref.TopicPartition]Log {
	return attached(resp, tag)
}

// Returned reads the other reports.
func Returned(resp *kmsg.LeaderAndISRResponse) map[topicref.TopicPartition]Log {
	return attached(resp, returnedTag)
}

func attached(resp *kmsg.LeaderAndISRResponse, tag uint32) map[topicref.TopicPartition]Log {
	r := readerOf(&resp.UnknownTags, tag)
	sameBoot, _ := partitionsIn(&resp.UnknownTags, sameBootTag)
	eligible, _ := partitionsIn(&resp.UnknownTags, eligibleTag)
	emptied, _ := partitionsIn(&resp.UnknownTags, emptiedTag)
	logs := map[topicref.TopicPartition]Log{}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		p := readPartition(r)
		l := Log{Doubt: Doubt(r.Int8()), End: r.Int64(), HighWatermark: r.Int64(), Committed: r.Int64(), Returned: tag == returnedTag}
		for epochs := r.ArrayLen(); epochs > 0 && r.Ok(); epochs-- {
			l.Epochs = append(l.Epochs, Epoch{Epoch: r.Int32(), Start: r.Int64()})
		}
		l.SameBoot, l.Eligible, l.Emptied = sameBoot[p], eligible[p], emptied[p]
		logs[p] = l
	}
	if r.Complete() != nil {
		return nil
	}
	return logs
}

func appendPartition(out []byte, p topicref.TopicPartition) []byte {
	return kbin.AppendInt32(kbin.AppendString(out, p.Topic), p.Partition)
}

func readPartition(r *kbin.Reader) topicref.TopicPartition {
	return topicref.TopicPartition{Topic: r.String(), Partition: r.Int32()}
}

// readerOf reads the field; without one, the first read fails.
func readerOf(tags *kmsg.Tags, tag uint32) *kbin.Reader {
	r := &kbin.Reader{}
	tags.Each(func(key uint32, value []byte) {
		if key == tag {
			r.Src = value
		}
	})
	return r
}
