package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/IBM/sarama"

	"barnabas/integration/history"
)

// saramaCopier is one session of a sarama copier: a group member with one transactional producer
// for all its partitions. It implements sarama.ConsumerGroupHandler.
type saramaCopier struct {
	*copiers
	number   uint32
	producer sarama.SyncProducer
	end      context.CancelFunc

	mu     sync.Mutex // held during a transaction, since a producer runs one at a time
	own    *uint64    // the number of the copier's last record; shared by all its sessions
	failed error      // what ended the session
}

// saramaBatchWindow is how long a sarama copier collects records for one transaction.
const saramaBatchWindow = time.Second

func copyWithSarama(c *copiers, number uint32) {
	var own uint64
	for c.ctx.Err() == nil {
		c.countError(c.saramaSession(number, &own))
		select {
		case <-c.ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// saramaSession copies until something goes wrong.
func (c *copiers) saramaSession(number uint32, own *uint64) error {
	cfg := saramaConfig(c.targetCluster, c.requestRecorder)
	// this also sets require_stable in OffsetFetch
	cfg.Consumer.IsolationLevel = sarama.ReadCommitted
	cfg.Consumer.Offsets.AutoCommit.Enable = false
	cfg.Producer.Idempotent, cfg.Producer.RequiredAcks, cfg.Net.MaxOpenRequests = true, sarama.WaitForAll, 1
	cfg.Producer.Transaction.ID, cfg.Producer.Transaction.Timeout = c.id(number), transactionTimeout
	cfg.Producer.Partitioner = sarama.NewManualPartitioner
	cfg.Producer.Return.Successes, cfg.Producer.Return.Errors = true, true
	producer, err := sarama.NewSyncProducer(c.targetCluster.clientAddrs(), cfg)
	if err != nil {
		return err
	}
	defer producer.Close()
	group, err := sarama.NewConsumerGroup(c.targetCluster.clientAddrs(), c.name, cfg)
	if err != nil {
		return err
	}
	defer group.Close()
	ctx, end := context.WithCancel(c.ctx)
	defer end()
	s := &saramaCopier{copiers: c, number: number, producer: producer, end: end, own: own}
	for ctx.Err() == nil && err == nil {
		err = group.Consume(ctx, []string{loadTopic}, s)
	}
	return errors.Join(s.failed, err)
}

func (s *saramaCopier) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (s *saramaCopier) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (s *saramaCopier) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for first := range claim.Messages() {
		if !s.transact(session, gather(first, claim.Messages())) {
			return nil
		}
	}
	return nil
}

// gather collects the messages of one transaction.
func gather(first *sarama.ConsumerMessage, more <-chan *sarama.ConsumerMessage) []*sarama.ConsumerMessage {
	list := []*sarama.ConsumerMessage{first}
	enough := time.After(saramaBatchWindow)
	for len(list) < perTransaction {
		select {
		case m, open := <-more:
			if !open {
				return list
			}
			list = append(list, m)
		case <-enough:
			return list
		}
	}
	return list
}

// transact copies messages of one partition in one transaction, which it sometimes aborts and
// repeats. It returns false if the session has failed.
func (s *saramaCopier) transact(session sarama.ConsumerGroupSession, list []*sarama.ConsumerMessage) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed != nil {
		return false
	}
	for aborted := true; aborted && s.failed == nil; {
		var t history.Transaction
		t, s.failed = s.write(session, list)
		aborted = s.failed != nil || rand.IntN(8) == 0
		if aborted {
			t.Fate = history.Refused // no commit was requested
			s.failed = errors.Join(s.failed, s.producer.AbortTxn())
		} else if s.failed = s.producer.CommitTxn(); s.failed == nil {
			t.Fate = history.Done
		}
		s.recordTransaction(t)
	}
	if s.failed != nil {
		s.end()
	}
	return s.failed == nil
}

func (s *saramaCopier) write(session sarama.ConsumerGroupSession, list []*sarama.ConsumerMessage) (t history.Transaction, err error) {
	t.ID = s.id(s.number)
	if err := s.producer.BeginTxn(); err != nil {
		return t, err
	}
	var copies []*sarama.ProducerMessage
	for _, m := range list {
		*s.own++
		own := history.Name{Producer: s.number, Number: *s.own}
		t.Records = append(t.Records, history.Placed{Name: own, Partition: m.Partition})
		copies = append(copies, &sarama.ProducerMessage{Topic: s.name, Partition: m.Partition, Value: sarama.ByteEncoder(copyOf(m.Value, own))})
	}
	if err := s.producer.SendMessages(copies); err != nil {
		return t, err
	}
	last := list[len(list)-1]
	return t, s.producer.AddMessageToTxnWithGroupMetadata(last, sarama.NewConsumerGroupMetadataFromSession(session, s.copiers.name, nil), nil)
}
