package laterequests

import (
	"context"
	"errors"
	"strconv"
	"testing"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/lane"
)

// An admin client has these commands. librdkafka and sarama have no API for the last two.
//
//	open ID  starts anew, with ID as the topic, the transactional id and the group
//	connect  connects to both brokers, without looking for a coordinator
//	alter N  sets the group's offset
//	delete   deletes that offset; with librdkafka, whose Python binding cannot, the whole group
//	fence    fences the producer
//	abort    aborts the producer's open transaction at the topic's leader

func franzAdmin(t *testing.T, bootstrap string) client {
	var cl *kgo.Client
	var id string
	return func(command, arg string) (err error) {
		ctx := lane.Patience(t)
		n, _ := strconv.ParseInt(arg, 10, 64)
		switch command {
		case "open":
			id = arg
			if cl, err = kgo.NewClient(kgo.SeedBrokers(bootstrap)); err == nil {
				t.Cleanup(cl.Close)
			}
		case "connect":
			_, err = kadm.NewClient(cl).ListEndOffsets(ctx, id, "__consumer_offsets")
		case "alter":
			err = franzAlterOffset(ctx, cl, id, n)
		case "delete":
			deleted, failure := kadm.NewClient(cl).DeleteOffsets(ctx, id, kadm.TopicsSet{id: {0: {}}})
			err = errors.Join(failure, deleted.Error())
		case "fence":
			err = franzFence(ctx, cl, id)
		case "abort":
			err = franzAbort(ctx, kadm.NewClient(cl), id)
		}
		return err
	}
}

func franzFence(ctx context.Context, cl *kgo.Client, id string) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, 60_000
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func franzAbort(ctx context.Context, admin *kadm.Client, topic string) error {
	partition := kadm.TopicsSet{topic: {0: {}}}
	described, err := admin.DescribeProducers(ctx, partition)
	if err != nil {
		return err
	}
	p := described.SortedProducers()[0]
	written, err := admin.WriteTxnMarkers(ctx,
		kadm.TxnMarkers{ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, CoordinatorEpoch: p.CoordinatorEpoch, Topics: partition})
	if err != nil {
		return err
	}
	return written.SortedPartitions()[0].Err
}

func saramaAdmin(t *testing.T, bootstrap string) client {
	var cl sarama.Client
	var id string
	return func(command, arg string) (err error) {
		n, _ := strconv.ParseInt(arg, 10, 64)
		switch command {
		case "open":
			id = arg
			if cl, err = sarama.NewClient([]string{bootstrap}, saramaConfig(id)); err == nil {
				opened := cl
				t.Cleanup(func() { opened.Close() })
			}
		case "connect":
			_, atLeader := cl.GetOffset(id, 0, sarama.OffsetNewest)
			_, atCoordinator := cl.GetOffset("__consumer_offsets", 0, sarama.OffsetNewest)
			err = errors.Join(atLeader, atCoordinator)
		case "alter":
			err = saramaAlterOffset(cl, id, n)
		case "delete":
			err = saramaDeleteOffset(cl, id)
		}
		return err
	}
}

func saramaAlterOffset(cl sarama.Client, id string, offset int64) error {
	admin, err := sarama.NewClusterAdminFromClient(cl)
	if err != nil {
		return err
	}
	_, err = admin.AlterConsumerGroupOffsets(id, map[string]map[int32]sarama.OffsetAndMetadata{id: {0: {Offset: offset, LeaderEpoch: -1}}}, nil)
	return err
}

func saramaDeleteOffset(cl sarama.Client, id string) error {
	admin, err := sarama.NewClusterAdminFromClient(cl)
	if err != nil {
		return err
	}
	return admin.DeleteConsumerGroupOffset(id, id, 0)
}
