package sharegroups

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/lane"
)

func playInvalidAcknowledgements(s *script) {
	s.createQueue(1)
	s.produce(0, 5, 10, 5, 5)
	a, b := s.consumer("a"), s.consumer("b")
	a.take(call{MaxRecords: 15, BatchSize: 1})
	b.take(call{MaxRecords: 5})
	a.acknowledge(0, 4, accept)
	a.acknowledge(10, 12, accept, release, reject)
	valid := acks(5, 6, accept)
	for _, list := range [][]ack{
		acks(6, 5, accept), acks(-2, 5, accept), acks(5, 6), acks(5, 7, accept, accept), acks(5, 5, accept, accept),
		acks(5, 5, renew+1), acks(5, 5, -1), acks(5, 6, accept, renew),
		acks(10, 10, accept), acks(11, 11, accept), acks(12, 12, release), acks(5, 14, accept),
		acks(15, 19, accept), acks(14, 15, accept), acks(19, 20, accept), acks(20, 24, gap), acks(100, 1<<62, accept),
		slices.Concat(acks(8, 9, accept), valid), slices.Concat(valid, valid), slices.Concat(valid, acks(6, 7, accept)),
		slices.Concat(valid, acks(15, 15, accept)), slices.Concat(valid, acks(30, 30, accept)),
	} {
		for _, r := range []call{{Version: 1}, {}, {Acknowledge: true, Version: 1}, {Acknowledge: true}} {
			r.Acks = list
			s.expect("ErrorCode=INVALID_RE", a.do(r))
		}
	}
	a.acknowledge(0, 4, release) // below the start offset
	a.acknowledge(3, 9, release) // none of the failed requests has changed these
	s.expect("[5-9#2 11-11#2 20-24#1]", b.take(call{MaxRecords: 50}))
}

func playPoisonBatch(s *script) {
	s.createQueue(1, "share.delivery.count.limit=7")
	s.produce(0, 16)
	a := s.consumer("a")
	for deliveries := 0; deliveries < 7*16; a.forget() {
		a.take(call{MaxRecords: 100})
		var list []ack
		for _, offset := range slices.Sorted(maps.Keys(a.held[barnabas])) {
			list, deliveries = append(list, acks(offset, offset, release)...), deliveries+1
		}
		a.do(call{Acknowledge: true, Acks: list})
	}
	s.expect("[0-7#5]", strings.Join(s.history, "\n"))
	assert.Empty(s.t, a.fetch(call{MaxRecords: 100}))
	s.awaitLag(0)
}

func playLockLimit(s *script) {
	s.createQueue(1, "share.partition.max.record.locks=100")
	s.produce(0, 60, 60, 60, 60, 60)
	a, all := s.consumer("a"), call{MaxRecords: 500}
	s.expect("[0-119#1]", a.take(all))
	a.acknowledge(1, 119, accept)
	assert.Empty(s.t, a.fetch(all))
	a.acknowledge(0, 0, release)
	s.expect("[0-0#2]", a.take(all))
	a.acknowledge(0, 0, accept)
	s.expect("[120-219#1]", a.take(call{MaxRecords: 500, Mode: 1}))
	a.take(all)
	s.configure("share.partition.max.record.locks=200")
	s.expect("[240-299#1]", a.take(all))
}

// A renewal shortens the lock here, so that no request has to arrive in time.
func playRenewalAndExpiry(s *script) {
	s.createQueue(1, "share.renew.acknowledge.enable=false", "share.delivery.count.limit=2")
	s.produce(0, 3)
	a, b := s.consumer("a"), s.consumer("b")
	a.take(call{MaxRecords: 3})
	s.expect("INVALID_RECORD_STATE", a.do(call{Renews: true, Acks: acks(1, 1, renew)}))
	s.lockMs = 1001
	s.configure("share.renew.acknowledge.enable=true")
	a.acknowledge(1, 1, renew)
	s.expect("[1-1#2]", b.take(call{MaxRecords: 3}))
	s.expect("INVALID_RECORD_STATE", a.do(call{Acks: acks(1, 1, accept)}))
	s.awaitLag(2) // the second expiry archives the record
}

func playReload(s *script) {
	s.createQueue(1)
	s.produce(0, 4, 4, 4)
	a := s.consumer("a")
	a.take(call{MaxRecords: 8})
	a.acknowledge(0, 7, accept, release, release, reject, release, gap, accept, release)
	a.disconnect()
	s.expect("[1-2#2 4-4#2 7-7#2 8-11#1]", s.consumer("b").take(call{MaxRecords: 50}))
}

func playDeleteRecords(s *script) {
	s.createQueue(1)
	s.produce(0, 10, 10, 10, 10, 10, 10)
	a, some := s.consumer("a"), call{MaxRecords: 5}
	s.deleteRecords(3) // before the first fetch
	s.expect("[3-9#1]", a.take(some))
	a.acknowledge(3, 9, release)
	s.deleteRecords(5) // released records
	s.expect("[5-9#2]", a.take(some))
	s.deleteRecords(7) // acquired records
	a.acknowledge(5, 9, accept)
	s.awaitLag(50)
	s.deleteRecords(24) // records that were never delivered
	s.expect("[24-29#1]", a.take(some))
	s.deleteRecords(40) // both
	s.expect("[40-49#1]", a.take(some))
	a.acknowledge(24, 29, release)
	a.acknowledge(40, 49, accept)
	s.awaitLag(10)
	s.expect("[50-59#1]", a.take(some))

	// While earlier records are in flight, Kafka delivers the deleted part of a new batch.
	s.produce(0, 10)
	s.deleteRecords(65)
	s.differs("[60-69#1]", "[65-69#1]", func(p *peer) (got string) {
		poll(func() bool { got = a.acquire(p, some); return got != "" })
		return got
	})
}

func playDeadLetters(s *script) {
	topic, accepts := "dlq."+s.name, "errors.deadletterqueue.group.enable=true"
	s.createTopic(topic, 2, accepts)
	s.createTopic(topic+"-disabled", 1)
	s.createTopic(s.name+"-no-prefix", 1, accepts)
	s.createQueue(4, "share.delivery.count.limit=2")
	s.produce(0, 3)
	a := s.consumer("a")
	a.take(call{MaxRecords: 3})
	for i, refusing := range []string{topic + "-missing", topic + "-disabled", s.name + "-no-prefix"} {
		s.configure("errors.deadletterqueue.topic.name=" + refusing)
		a.acknowledge(int64(i), int64(i), reject)
		s.awaitLag(int64(2 - i))
	}
	for partition, copies := range []bool{false, true} {
		s.configure("errors.deadletterqueue.topic.name="+topic, fmt.Sprint("errors.deadletterqueue.copy.record.enable=", copies))
		source := int32(2 + partition)
		s.produce(source, 6)
		a.take(call{Partition: source, MaxRecords: 6})
		a.do(call{Partition: source, Acks: acks(0, 5, accept, reject, gap, release, release, release)})
		a.take(call{Partition: source, MaxRecords: 6})
		a.do(call{Partition: source, Acks: acks(3, 4, release, reject)})
		a.close() // offset 5 reaches the delivery limit
		s.await("lag 0.", func(p *peer) string { return fmt.Sprintf("lag %d.", s.offset(p, source).Lag) })
	}
	s.expect(`"key1" "value1"`, s.same("dead letters", func(p *peer) string {
		var letters []string
		for cl := p.newClient(s.t, kgo.ConsumeTopics(topic, topic+"-disabled", s.name+"-no-prefix")); len(letters) < 8; {
			fetches := cl.PollFetches(lane.Patience(s.t))
			require.NoError(s.t, fetches.Err(), "%v: %v", p, letters)
			for r := range fetches.RecordsAll() {
				letters = append(letters, fmt.Sprintf("\n%s-%d %s %q %q null=%t", r.Topic, r.Partition, r.Headers, r.Key, r.Value, r.Value == nil))
			}
		}
		slices.Sort(letters)
		return fmt.Sprint(letters)
	}))
}
