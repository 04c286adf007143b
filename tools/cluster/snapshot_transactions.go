package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/tools/plan"
)

const (
	transactionsCheck = "open transactions"
	// transactionsInterval is how long repeated quick snapshots rely on a check that found nothing.
	transactionsInterval = 30 * time.Second
)

// readHangingTransactions describes the producers of all partitions.
func (c *Cluster) readHangingTransactions(ctx context.Context, s *Snapshot, longestTxn time.Duration) {
	err := s.checkTransactionsReadable()
	if err == nil {
		all := slices.Concat(slices.Collect(maps.Values(s.partitionsByLeader()))...)
		s.Hanging, err = c.confirmedHanging(ctx, s, all, longestTxn)
	}
	s.recordFetchFailure(OtherCheck, transactionsCheck, err)
}

// readHangingTransactionsQuickly describes only the producers of partitions with an open transaction.
// The check is optional, since it needs Read on those topics, which nothing else in a quick snapshot
// does.
func (c *Cluster) readHangingTransactionsQuickly(ctx context.Context, s *Snapshot, longestTxn time.Duration) {
	if last := c.noneHangingAt.Load(); last != nil && time.Since(*last) < transactionsInterval {
		return
	}
	if s.checkTransactionsReadable() != nil {
		return // that has its own finding
	}
	skipped := len(s.Unread)
	open, err := c.withOpenTransactions(ctx, s)
	if len(open) > 0 {
		readable, denied := c.readablePartitions(ctx, open)
		s.recordSkippedCheck(OtherCheck, transactionsCheck, denied, true)
		s.Hanging, err = c.confirmedHanging(ctx, s, readable, longestTxn)
	}
	s.recordSkippedCheck(OtherCheck, transactionsCheck, err, true)
	if len(s.Unread) == skipped && len(s.Hanging) == 0 {
		c.noneHangingAt.Store(new(time.Now()))
	}
}

// readLongTransactions asks the coordinators for the transactions that have outlasted the clients'
// default timeout. They lead only to a note, so a coordinator that cannot tell is left out.
func (c *Cluster) readLongTransactions(ctx context.Context, s *Snapshot) {
	const ongoing, longerThan, most = "Ongoing", time.Minute, 20
	inUse := slices.ContainsFunc(s.Topics, func(t Topic) bool { return t.Name == topicref.Transactions })
	if !inUse || s.checkTransactionsReadable() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	lists, _ := requestEachBroker(ctx, s.Answering(), func(ctx context.Context, id int32) (ids []string, err error) {
		req := kmsg.NewPtrListTransactionsRequest()
		req.StateFilters = []string{ongoing}
		req.DurationFilterMillis = longerThan.Milliseconds()
		resp, err := req.RequestWith(ctx, c.client.Broker(int(id)))
		if err != nil || resp.Version < 1 { // version 0 ignores the duration
			return nil, err
		}
		for _, t := range resp.TransactionStates {
			ids = append(ids, t.TransactionalID)
		}
		return ids, nil
	})
	ids := slices.Concat(slices.Collect(maps.Values(lists))...)
	slices.Sort(ids)
	for _, id := range ids[:min(len(ids), most)] {
		t, _, err := c.Transaction(ctx, id)
		if err == nil && t.State == ongoing {
			s.LongTransactions = append(s.LongTransactions, t)
		}
	}
}

func (s *Snapshot) checkTransactionsReadable() error {
	switch {
	case len(s.Silent) > 0:
		return errors.New("not every broker responds")
	case slices.ContainsFunc(s.Answering(), s.hasStalledDisk):
		return errStalled // DescribeProducers would wait for an append that is blocked on that disk
	}
	return nil
}

func (s *Snapshot) partitionsByLeader() map[int32][]plan.Partition {
	led := map[int32][]plan.Partition{}
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if !p.Unavailable() {
				led[p.Leader] = append(led[p.Leader], plan.Partition{Topic: t.Name, ID: p.ID})
			}
		}
	}
	return led
}

// withOpenTransactions returns the partitions whose last stable offset is below the high watermark.
func (c *Cluster) withOpenTransactions(ctx context.Context, s *Snapshot) ([]plan.Partition, error) {
	led := s.partitionsByLeader()
	open, failures := requestEachBroker(ctx, slices.Collect(maps.Keys(led)), func(ctx context.Context, id int32) ([]plan.Partition, error) {
		high, err := c.latestOffsets(ctx, id, led[id], consumerReplica)
		written := slices.DeleteFunc(led[id], func(p plan.Partition) bool { return high[p] <= 0 })
		if len(written) == 0 {
			return nil, err
		}
		req := listOffsetsRequest(written, Latest)
		req.IsolationLevel = 1 // read_committed
		resp, err := req.RequestWith(ctx, retryOnceRequestor{c.client.Broker(int(id))})
		if err != nil {
			return nil, err
		}
		stable, refused := map[plan.Partition]int64{}, map[plan.Partition]error{}
		addOffsets(resp, stable, refused)
		return slices.DeleteFunc(written, func(p plan.Partition) bool { return refused[p] != nil || stable[p] >= high[p] }), nil
	})
	if len(failures) > 0 {
		return nil, failures[slices.Min(slices.Collect(maps.Keys(failures)))]
	}
	return slices.Concat(slices.Collect(maps.Values(open))...), nil
}

// readablePartitions leaves out the topics that the client may not read, and names one in denied.
// Trying them would log and count a denial at each health check.
func (c *Cluster) readablePartitions(ctx context.Context, partitions []plan.Partition) (readable []plan.Partition, denied error) {
	req, byTopic := &kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true}, map[string][]plan.Partition{}
	for _, p := range partitions {
		if byTopic[p.Topic] == nil {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &p.Topic})
		}
		byTopic[p.Topic] = append(byTopic[p.Topic], p)
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		switch {
		case t.Topic == nil || t.ErrorCode != 0: // deleted meanwhile
		case t.AuthorizedOperations >= 0 && t.AuthorizedOperations&(1<<kmsg.ACLOperationRead) == 0:
			denied = fmt.Errorf("the check needs Read on topic %s", *t.Topic)
		default:
			readable = append(readable, byTopic[*t.Topic]...)
		}
	}
	return readable, denied
}

// confirmedHanging returns the transactions that hang in two checks in a row. A single check also
// reports a transaction that ends meanwhile, if its records have old timestamps, as Streams' often do.
func (c *Cluster) confirmedHanging(ctx context.Context, s *Snapshot, partitions []plan.Partition, longestTxn time.Duration) ([]OpenTransaction, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*brokerTimeout)
	defer cancel()
	first, err := c.hangingIn(ctx, partitions, s.Taken, longestTxn)
	if len(first) == 0 {
		return nil, err
	}
	if slices.ContainsFunc(s.Topics, func(t Topic) bool {
		return t.Name == topicref.Transactions && slices.ContainsFunc(t.Partitions, Partition.Unavailable)
	}) {
		return nil, errors.New("a transaction coordinator is offline")
	}
	var suspects []plan.Partition
	for _, o := range first {
		suspects = append(suspects, o.Partition)
	}
	second, err := c.hangingIn(ctx, slices.Compact(suspects), s.Taken, longestTxn)
	return slices.DeleteFunc(second, func(o OpenTransaction) bool {
		return !slices.ContainsFunc(first, func(f OpenTransaction) bool {
			return f.Partition == o.Partition && f.CurrentTxnStartOffset == o.CurrentTxnStartOffset
		})
	}), err
}

// hangingIn is Hanging for partitions whose topics may have been deleted meanwhile.
func (c *Cluster) hangingIn(ctx context.Context, partitions []plan.Partition, now time.Time, longestTxn time.Duration) ([]OpenTransaction, error) {
	slices.SortFunc(partitions, plan.Partition.Compare)
	hanging, err := c.Hanging(ctx, partitions, nil, now, longestTxn)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		if names, failed := c.TopicNames(ctx); failed == nil {
			partitions = slices.DeleteFunc(partitions, func(p plan.Partition) bool { _, exists := slices.BinarySearch(names, p.Topic); return !exists })
			hanging, err = c.Hanging(ctx, partitions, nil, now, longestTxn)
		}
	}
	if step := (*StepError)(nil); errors.As(err, &step) {
		err = step.Err
	}
	return hanging, err
}
