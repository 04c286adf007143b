package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/cluster/coordinatorretry"
	"barnabas/tools/plan"
)

// A transaction hangs when it has records in a partition and no coordinator will ever write its
// marker there. read_committed consumers cannot get past it.

// Transaction is one transactional id in a ListTransactions response.
type Transaction struct {
	Coordinator int32
	ID, State   string
	Producer    int64
}

// ActiveProducer is a producer of which a partition's leader knows.
type ActiveProducer = kmsg.DescribeProducersResponseTopicPartitionActiveProducer

// OpenTransaction is a producer with an open transaction in a partition.
type OpenTransaction struct {
	Partition plan.Partition
	ActiveProducer
}

// StepError is an error with the name of the step that failed.
type StepError struct {
	Step string
	Err  error
}

func (e *StepError) Error() string { return e.Step + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *StepError) Unwrap() error { return e.Err }

// requireAPI fails unless brokers support an API.
func (c *Cluster) requireAPI(ctx context.Context, request kmsg.Request, name string) error {
	served, err := Serves(ctx, c.client, request.Key())
	if err == nil && !served {
		err = fmt.Errorf("%w %s", errUnsupported, name)
	}
	return err
}

// Transactions lists the transactional ids of all coordinators. producers, if not empty, filters by
// producer id. longerThan, if not negative, filters by the transaction's duration in milliseconds.
func (c *Cluster) Transactions(ctx context.Context, producers []int64, longerThan int64) ([]Transaction, error) {
	req := kmsg.NewPtrListTransactionsRequest()
	if err := c.requireAPI(ctx, req, "LIST_TRANSACTIONS"); err != nil {
		return nil, err
	}
	req.ProducerIDFilters, req.DurationFilterMillis = producers, longerThan
	shards, err := c.requestAllBrokers(ctx, req)
	if err != nil {
		return nil, err
	}
	var list []Transaction
	for _, shard := range shards {
		if shard.Err != nil {
			return nil, shard.Err
		}
		resp := shard.Resp.(*kmsg.ListTransactionsResponse)
		if longerThan >= 0 && resp.Version < 1 {
			return nil, errors.New("Duration filter can be set only when using API version 1 or higher. " +
				"If client is connected to an older broker, do not specify duration filter or set duration filter to -1")
		}
		if err := ErrorOf(resp.ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, s := range resp.TransactionStates {
			list = append(list, Transaction{shard.Meta.NodeID, s.TransactionalID, s.TransactionState, s.ProducerID})
		}
	}
	slices.SortFunc(list, func(a, b Transaction) int {
		return cmp.Or(cmp.Compare(a.Coordinator, b.Coordinator), cmp.Compare(a.ID, b.ID))
	})
	return list, nil
}

// Transaction returns the state of a transactional id, and its coordinator's id.
func (c *Cluster) Transaction(ctx context.Context, id string) (kmsg.DescribeTransactionsResponseTransactionState, int32, error) {
	var none kmsg.DescribeTransactionsResponseTransactionState
	req := kmsg.NewPtrDescribeTransactionsRequest()
	if err := c.requireAPI(ctx, req, "DESCRIBE_TRANSACTIONS"); err != nil {
		return none, 0, err
	}
	req.TransactionalIDs = []string{id}
	for _, shard := range coordinatorretry.RequestSharded(ctx, c.client, req) {
		if shard.Err != nil {
			return none, 0, shard.Err
		}
		for _, s := range shard.Resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
			return s, shard.Meta.NodeID, ErrorOf(s.ErrorCode, nil)
		}
	}
	return none, 0, kerr.TransactionalIDNotFound
}

// PartitionsOfTransaction are the partitions that a transaction's coordinator will write markers
// to, in order.
func PartitionsOfTransaction(s kmsg.DescribeTransactionsResponseTransactionState) []plan.Partition {
	var list []plan.Partition
	for _, topic := range s.Topics {
		for _, id := range topic.Partitions {
			list = append(list, plan.Partition{Topic: topic.Topic, ID: id})
		}
	}
	slices.SortFunc(list, plan.Partition.Compare)
	return list
}

// Producers describes the active producers of partitions, at their leaders or at one broker.
func (c *Cluster) Producers(ctx context.Context, partitions []plan.Partition, broker *int32) (map[plan.Partition][]ActiveProducer, error) {
	if err := c.requireAPI(ctx, kmsg.NewPtrDescribeProducersRequest(), "DESCRIBE_PRODUCERS"); err != nil {
		return nil, err
	}
	return c.describeProducers(ctx, describeProducersRequest(partitions), broker)
}

func describeProducersRequest(partitions []plan.Partition) *kmsg.DescribeProducersRequest {
	req := kmsg.NewPtrDescribeProducersRequest()
	byTopic := map[string]int{}
	for _, p := range partitions {
		if _, known := byTopic[p.Topic]; !known {
			byTopic[p.Topic] = len(req.Topics)
			t := kmsg.NewDescribeProducersRequestTopic()
			t.Topic = p.Topic
			req.Topics = append(req.Topics, t)
		}
		t := &req.Topics[byTopic[p.Topic]]
		t.Partitions = append(t.Partitions, p.ID)
	}
	return req
}

func (c *Cluster) describeProducers(ctx context.Context, req *kmsg.DescribeProducersRequest, broker *int32) (map[plan.Partition][]ActiveProducer, error) {
	var shards []kgo.ResponseShard
	if broker != nil {
		resp, err := c.client.Broker(int(*broker)).Request(ctx, req)
		shards = []kgo.ResponseShard{{Resp: resp, Err: err}}
	} else {
		shards = c.client.RequestSharded(ctx, req)
	}
	active := map[plan.Partition][]ActiveProducer{}
	for _, shard := range shards {
		if shard.Err != nil {
			return nil, shard.Err
		}
		for _, topic := range shard.Resp.(*kmsg.DescribeProducersResponse).Topics {
			for _, p := range topic.Partitions {
				if err := ErrorOf(p.ErrorCode, p.ErrorMessage); err != nil {
					return nil, err
				}
				active[plan.Partition{Topic: topic.Topic, ID: p.Partition}] = p.ActiveProducers
			}
		}
	}
	return active, nil
}

// Hanging finds open transactions whose last write is older than longerThan, and for which no
// coordinator will write a marker. It sends DescribeProducers in batches, to the leaders or to one
// broker. Errors are *StepError.
func (c *Cluster) Hanging(ctx context.Context, partitions []plan.Partition, broker *int32, now time.Time, longerThan time.Duration) ([]OpenTransaction, error) {
	var open []OpenTransaction
	for some := range slices.Chunk(partitions, partitionBatch) {
		active, err := c.producersInTransactions(ctx, some, broker)
		if err != nil {
			where := "Optional.empty"
			if broker != nil {
				where = fmt.Sprintf("Optional[%d]", *broker)
			}
			return nil, &StepError{fmt.Sprintf("Failed to describe producers for %d partitions on broker %s", len(some), where), err}
		}
		for _, p := range some {
			for _, a := range active[p] {
				if a.CurrentTxnStartOffset >= 0 && now.UnixMilli()-a.LastTimestamp > longerThan.Milliseconds() {
					open = append(open, OpenTransaction{p, a})
				}
			}
		}
	}
	if len(open) > 0 {
		// The source's coordinator ends the transactions of a mirrored topic. If the mirrors are unknown,
		// all are reported: an abort does nothing to such a topic.
		list, _ := c.Mirrors(ctx, "")
		mirrored := mirrorstate.ByTopic(list)
		open = slices.DeleteFunc(open, func(o OpenTransaction) bool { return mirrored[o.Partition.Topic] != nil })
	}
	return c.filterHangingTransactions(ctx, open)
}

// filterHangingTransactions keeps the open transactions for which no coordinator will write a
// marker: the producer is unknown, or the partition is not part of its transaction.
func (c *Cluster) filterHangingTransactions(ctx context.Context, open []OpenTransaction) ([]OpenTransaction, error) {
	if len(open) == 0 {
		return nil, nil
	}
	var producers []int64
	for _, o := range open {
		producers = append(producers, o.ProducerID)
	}
	producers = lists.Distinct(producers)
	listed, err := c.Transactions(ctx, producers, -1)
	if err != nil {
		return nil, &StepError{fmt.Sprintf("Failed to list transactions for %d producers", len(producers)), err}
	}
	awaited := map[int64][]plan.Partition{}
	for _, l := range listed {
		s, _, err := c.Transaction(ctx, l.ID)
		switch {
		case errors.Is(err, kerr.TransactionalIDNotFound):
		case err != nil:
			return nil, &StepError{fmt.Sprintf("Failed to describe %d transactions", len(listed)), err}
		default:
			awaited[l.Producer] = PartitionsOfTransaction(s)
		}
	}
	return slices.DeleteFunc(open, func(o OpenTransaction) bool { return slices.Contains(awaited[o.ProducerID], o.Partition) }), nil
}
