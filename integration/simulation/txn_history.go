package simulation

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/broker/partition"
	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// txnHistory records all transactions and producer epochs. It checks which records consumers may
// see, and which producer may use a transactional id (I13, I14, H51).
type txnHistory struct {
	s           *Sim
	all         []*txnInfo
	newest      map[string]txn.Producer // the latest producer id and epoch of each transactional id
	allAssigned []txn.Producer
	initCounts  map[string]int
	readers     []*reader
	// txnByInput maps each input record to the transaction whose visible output came from it.
	txnByInput map[inputRecord]int
}

type inputRecord struct {
	partition int32
	offset    int64
}

func newTxnHistory(s *Sim) *txnHistory {
	d := &txnHistory{s: s, newest: map[string]txn.Producer{}, initCounts: map[string]int{}, txnByInput: map[inputRecord]int{}}
	for p := range int32(durablePartitions) {
		d.readers = append(d.readers, &reader{tp: topicref.TopicPartition{Topic: outputTopic, Partition: p}})
	}
	return d
}

func (d *txnHistory) begin(input topicref.TopicPartition, entries []entry, outputs int) *txnInfo {
	n := &txnInfo{number: len(d.all), input: input, from: entries[0].offset, upTo: entries[len(entries)-1].offset + 1, outputs: outputs, records: len(entries)}
	d.all = append(d.all, n)
	return n
}

// onInit is called when InitProducerId reaches a coordinator. It returns a function that checks the
// response: the epoch was never assigned before, and is higher than every epoch assigned before the
// request arrived. It need not be the highest when the response arrives, because a deposed
// coordinator may learn late that its record was committed, and respond after its successor.
func (d *txnHistory) onInit(id string) func(txn.Producer) {
	before, known := d.newest[id]
	return func(p txn.Producer) {
		d.s.check(!known || p.ID != before.ID || p.Epoch > before.Epoch, "H51: %s is given epoch %d of producer %d after epoch %d", id, p.Epoch, p.ID, before.Epoch)
		d.checkAssignedProducer(id, p)
	}
}

func (d *txnHistory) checkAssignedProducer(id string, p txn.Producer) {
	d.s.check(!slices.Contains(d.allAssigned, p), "H51: %s is given epoch %d of producer %d again", id, p.Epoch, p.ID)
	d.allAssigned = append(d.allAssigned, p)
	for _, other := range slices.Sorted(maps.Keys(d.newest)) {
		d.s.check(other == id || d.newest[other].ID != p.ID, "H52: %s and %s are given producer %d", id, other, p.ID)
	}
	if newest, known := d.newest[id]; !known || p.ID != newest.ID || p.Epoch > newest.Epoch {
		d.newest[id] = p
	}
	d.initCounts[id]++
}

func (d *txnHistory) initCount(id string) int { return d.initCounts[id] }

// checkFenced checks that a request of a fenced producer epoch did not succeed.
func (d *txnHistory) checkFenced(t *transformer, p txn.Producer, initCounts int, err error, what string) {
	d.s.check(err != nil || d.newest[t.id] == p || d.initCounts[t.id] > initCounts,
		"H51: %s %s with epoch %d of producer %d, and epoch %d of %d was given to another one", t.id, what, p.Epoch, p.ID, d.newest[t.id].Epoch, d.newest[t.id].ID)
}

// checkVisibleRecord checks a record that a read_committed consumer received.
func (d *txnHistory) checkVisibleRecord(n *node, tp topicref.TopicPartition, e entry) {
	var number int
	var of inputRecord
	if _, err := fmt.Sscanf(e.value, "x%d:%d:%d", &number, &of.partition, &of.offset); err != nil || number >= len(d.all) {
		d.s.check(false, "I13: node %d shows %q in %s, which no transaction wrote", n.id, e.value, tp)
		return
	}
	t := d.all[number]
	d.s.check(t.commitSent, "I13: node %d shows %q of %s at offset %d, of transaction %d that was never committed", n.id, e.value, tp, e.offset, number)
	other, twice := d.txnByInput[of]
	d.s.check(!twice, "I14: record %d of partition %d of the input was transformed by transactions %d and %d", of.offset, of.partition, other, number)
	d.txnByInput[of] = number
	t.visibleRecords++
}

// reader is a read_committed consumer that checks every record.
type reader struct {
	tp topicref.TopicPartition
	at int64
}

// read advances each reader to the leader's last stable offset.
func (d *txnHistory) read() {
	for _, r := range d.readers {
		if n, log := d.s.leaderOf(r.tp); log != nil {
			r.at = d.readFrom(n, r.tp, r.at, func(e entry) { d.checkVisibleRecord(n, r.tp, e) })
		}
	}
}

// readFrom fetches with read_committed and returns the next offset.
func (d *txnHistory) readFrom(n *node, tp topicref.TopicPartition, from int64, each func(entry)) int64 {
	for {
		before := from
		wanted := partition.FetchPartition{Topic: tp.Topic, Partition: tp.Partition, FetchOffset: from, LogStartOffset: -1,
			MaxBytes: 16 << 10, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}
		n.broker.replicas.Fetch(&partition.FetchRequest{ReplicaID: partition.ConsumerReplica, ReplicaEpoch: -1, Version: 12, MaxBytes: 16 << 10,
			ReadCommitted: !d.s.hasPlantedBug("readers of what is committed read to the high watermark"),
			Partitions:    []partition.FetchPartition{wanted}}, func(rs []partition.FetchResult) {
			r := &rs[0]
			defer r.Records.Release()
			buf, err := r.Records.ReadAll()
			if r.Err != nil || err != nil {
				return
			}
			aborted := r.Aborted
			if d.s.hasPlantedBug("aborted transactions are not listed") {
				aborted = nil
			}
			from = committedOnly(buf, from, aborted, each)
		})
		if from == before && !n.broker.tiering.download() {
			return from
		}
	}
}

// committedOnly passes on the records that a read_committed consumer returns. It skips those of
// aborted transactions, up to their markers.
func committedOnly(buf []byte, from int64, aborted []commitlog.AbortedTxn, each func(entry)) int64 {
	dropped := map[int64]bool{}
	aborted = slices.SortedFunc(slices.Values(aborted), func(a, b commitlog.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	for len(buf) > 0 {
		b, rest, err := record.Next(buf)
		if err != nil {
			return from
		}
		buf = rest
		for len(aborted) > 0 && aborted[0].FirstOffset <= b.LastOffset() {
			dropped[aborted[0].ProducerID], aborted = true, aborted[1:]
		}
		switch {
		case b.IsControl():
			delete(dropped, b.ProducerID())
		case !dropped[b.ProducerID()]:
			entries, _, _ := appendEntries(nil, b, from)
			for _, e := range entries {
				each(e)
			}
		}
		from = max(from, b.LastOffset()+1)
	}
	return from
}

// settled returns an error unless every input record was transformed and no transaction is partly
// visible.
func (d *txnHistory) settled() error {
	for _, t := range d.all {
		if t.visibleRecords != 0 && t.visibleRecords != t.records || t.committed && t.visibleRecords == 0 {
			return fmt.Errorf("I14: of transaction %d, %d of %d records are seen (committed: %v)", t.number, t.visibleRecords, t.records, t.committed)
		}
	}
	for p := range int32(durablePartitions) {
		n, log := d.s.leaderOf(topicref.TopicPartition{Topic: inputTopic, Partition: p})
		if n == nil {
			return errors.New("the input partition has no leader")
		}
		for offset := range log.EndOffset() {
			if _, done := d.txnByInput[inputRecord{p, offset}]; !done {
				return fmt.Errorf("record %d of partition %d of the input is not transformed", offset, p)
			}
		}
	}
	for _, r := range d.readers {
		n, log := d.s.leaderOf(r.tp)
		if n == nil || r.at != log.EndOffset() {
			return fmt.Errorf("what is committed of %s cannot be read to its end: %s, last stable %d", r.tp, logOffsets{log}, lastStable(log))
		}
		count := 0
		d.readFrom(n, r.tp, 0, func(entry) { count++ })
		if seen := d.visibleRecordsIn(r.tp.Partition); count != seen {
			return fmt.Errorf("I13: %d records of %s are seen now, and %d were seen before", count, r.tp, seen)
		}
	}
	return nil
}

func (d *txnHistory) visibleRecordsIn(p int32) int {
	n := 0
	for _, t := range d.all {
		if t.visibleRecords > 0 {
			for i := range t.records {
				if int32((t.number+i)%t.outputs) == p {
					n++
				}
			}
		}
	}
	return n
}

func lastStable(log *commitlog.Log) int64 {
	if log == nil {
		return -1
	}
	return log.LastStableOffset()
}
