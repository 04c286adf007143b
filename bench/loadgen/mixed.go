package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	recordsPerSend      = 5
	membersPerGroup     = 2
	commitInterval      = time.Second
	transactionalIDs    = 4
	transactionInterval = 500 * time.Millisecond
	backlogBytesPerSec  = 5e6
)

// mixedRun holds what the clients of a mixed run have counted.
type mixedRun struct {
	values                              [][]byte
	commits, transactions, backlogBytes atomic.Int64
	groups                              []groupDeliveries
}

type groupDeliveries struct {
	sync.Mutex
	partitions map[int32]bool // those that have delivered a record
	latencies  []time.Duration
}

// mixed runs -n idempotent producers into the topics live-0, live-1 and so on, each of which a group
// consumes. Beside them, transactions go to the topic "transactions", and a reader follows "backlog"
// from its start. It prints READY when all are connected and the measured time begins.
func mixed() {
	r := &mixedRun{groups: make([]groupDeliveries, *groups)}
	rnd := rand.New(rand.NewSource(7))
	for range 1024 {
		r.values = append(r.values, value(rnd, *size, true))
	}
	producers := mixedProducers()
	for i := range r.groups {
		r.groups[i].partitions = map[int32]bool{}
		for range membersPerGroup {
			go r.consume(i)
		}
	}
	for i := range transactionalIDs {
		go r.transact(i)
	}
	for !r.ready() {
		if time.Since(start) > 2*time.Minute {
			die("the groups and transactions have not started after two minutes")
		}
		time.Sleep(100 * time.Millisecond)
		for _, cl := range producers[:*groups] {
			writeToEachPartition(cl)
		}
	}
	go r.readBacklog()
	time.Sleep(*leadIn)

	fmt.Println("READY")
	began, sent := time.Now(), 0
	cpuBefore = cpu(syscall.RUSAGE_SELF)
	r.commits.Store(0)
	r.transactions.Store(0)
	r.backlogBytes.Store(0)
	*rate /= recordsPerSend
	pace(func(int) {
		cl, partition := producers[rnd.Intn(len(producers))], rnd.Int31n(int32(*parts))
		key := binary.BigEndian.AppendUint64(nil, uint64(time.Since(start)))
		for range recordsPerSend {
			record := &kgo.Record{Partition: partition, Key: key, Value: r.values[sent%len(r.values)]}
			cl.Produce(context.Background(), record, func(_ *kgo.Record, err error) { check(err) })
			sent++
		}
	})
	latencies := r.await(sent)
	m, seconds := dists(latencies), time.Since(began).Seconds()
	m["ops"], m["sent_s"] = sent, float64(sent)/dur.Seconds()
	m["commits"], m["transactions"] = r.commits.Load(), r.transactions.Load()
	m["backlog_mb_s"] = float64(r.backlogBytes.Load()) / 1e6 / seconds
	out(m)
}

func liveTopic(i int) string { return fmt.Sprint("live-", i%*groups) }

// mixedProducers returns producers that are connected to all their leaders. They share their
// compressors, whose memory would otherwise push the brokers out of the CPU's caches.
func mixedProducers() (producers []*kgo.Client) {
	lz4, err := kgo.DefaultCompressor(kgo.Lz4Compression())
	check(err)
	zstd, err := kgo.DefaultCompressor(kgo.ZstdCompression())
	check(err)
	for i := range *n {
		cl := client(kgo.ClientID(fmt.Sprint("producer-", i)), kgo.DefaultProduceTopic(liveTopic(i)), kgo.ProducerLinger(time.Millisecond),
			kgo.WithCompressor([]kgo.Compressor{lz4, zstd}[i%2]), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		writeToEachPartition(cl)
		producers = append(producers, cl)
	}
	return producers
}

// writeToEachPartition writes records without a key, whose latency does not count.
func writeToEachPartition(cl *kgo.Client) {
	var records []*kgo.Record
	for partition := range int32(*parts) {
		records = append(records, &kgo.Record{Partition: partition})
	}
	check(cl.ProduceSync(context.Background(), records...).FirstErr())
}

func (r *mixedRun) consume(group int) {
	name, g := fmt.Sprint("mixed-", start.UnixNano(), "-", group), &r.groups[group]
	cl := client(kgo.ClientID(fmt.Sprint("consumer-", group)), kgo.ConsumerGroup(name), kgo.ConsumeTopics(liveTopic(group)),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.Balancers(kgo.RangeBalancer()), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.AutoCommitInterval(commitInterval), kgo.AutoCommitCallback(r.countCommit))
	for {
		fetches := cl.PollFetches(context.Background())
		check(fetches.Err())
		now := time.Since(start)
		g.Lock()
		fetches.EachRecord(func(record *kgo.Record) {
			if record.Key == nil {
				g.partitions[record.Partition] = true
			} else {
				g.latencies = append(g.latencies, now-time.Duration(binary.BigEndian.Uint64(record.Key)))
			}
		})
		g.Unlock()
	}
}

func (r *mixedRun) countCommit(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
	if err == nil && len(response.Topics) > 0 && kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode) == nil {
		r.commits.Add(1)
	}
}

func (r *mixedRun) transact(i int) {
	cl := client(kgo.TransactionalID(fmt.Sprint("mixed-", i)), kgo.DefaultProduceTopic("transactions"),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	time.Sleep(time.Duration(i) * transactionInterval / transactionalIDs)
	for range time.Tick(transactionInterval) {
		check(cl.BeginTransaction())
		check(cl.ProduceSync(context.Background(), kgo.SliceRecord(r.values[0]), kgo.SliceRecord(r.values[1])).FirstErr())
		check(cl.EndTransaction(context.Background(), kgo.TryCommit))
		r.transactions.Add(1)
	}
}

func (r *mixedRun) readBacklog() {
	cl := client(kgo.ConsumeTopics("backlog"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for next := time.Now(); ; time.Sleep(time.Until(next)) {
		fetches := cl.PollFetches(context.Background())
		check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			r.backlogBytes.Add(int64(len(record.Value)))
			next = next.Add(time.Duration(len(record.Value)) * time.Second / backlogBytesPerSec)
		})
	}
}

func (r *mixedRun) eachGroup(f func(*groupDeliveries)) {
	for i := range r.groups {
		r.groups[i].Lock()
		f(&r.groups[i])
		r.groups[i].Unlock()
	}
}

func (r *mixedRun) ready() bool {
	ready := r.transactions.Load() >= transactionalIDs
	r.eachGroup(func(g *groupDeliveries) { ready = ready && len(g.partitions) == *parts })
	return ready
}

// await returns the latencies once the groups have all records that were sent.
func (r *mixedRun) await(sent int) (latencies []time.Duration) {
	for delivered, end := 0, time.Now().Add(time.Minute); delivered < sent; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			die("the groups got only %d of %d records", delivered, sent)
		}
		delivered = 0
		r.eachGroup(func(g *groupDeliveries) { delivered += len(g.latencies) })
	}
	r.eachGroup(func(g *groupDeliveries) { latencies = append(latencies, g.latencies...) })
	return latencies
}
