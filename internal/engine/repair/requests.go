package repair

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/commitlog"
)

const (
	debuggingConsumer = -2
	earliest          = -2
	fetchBytes        = 4 << 20

	listOffsetsVersion = 4
	fetchByName        = 12
	fetchByID          = 13 // so that a topic that was created again is not taken for this one
)

var errNoPartition = errors.New("the partition is missing from the response")

// throttledError is a Fetch response that a quota has left without topics (KIP-219).
type throttledError struct{ pause time.Duration }

func (throttledError) Error() string {
	return "a consumer quota throttles the repair; raise consumer_byte_rate for the brokers' principal"
}

func startRequest(log *commitlog.Log) *kmsg.ListOffsetsRequest {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = log.TP().Partition, earliest
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = listOffsetsVersion, debuggingConsumer
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: log.TP().Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	return req
}

func startOf(resp kmsg.Response, err error) (int64, error) {
	if err != nil {
		return 0, err
	}
	r, ok := resp.(*kmsg.ListOffsetsResponse)
	if !ok || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return 0, errNoPartition
	}
	p := r.Topics[0].Partitions[0]
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}

func fetchRequest(log *commitlog.Log, offset int64, bytes int32) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = log.TP().Partition, offset, bytes
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.MaxBytes, req.SessionEpoch = fetchByID, debuggingConsumer, bytes, -1
	if log.TopicID().IsZero() {
		req.Version = fetchByName
	}
	req.Topics = []kmsg.FetchRequestTopic{{Topic: log.TP().Topic, TopicID: log.TopicID(), Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

func fetchedOf(resp kmsg.Response, err error) (*kmsg.FetchResponseTopicPartition, error) {
	if err != nil {
		return nil, err
	}
	r, ok := resp.(*kmsg.FetchResponse)
	if ok && r.ErrorCode != 0 {
		return nil, kerr.ErrorForCode(r.ErrorCode)
	}
	if ok && r.ThrottleMillis > 0 && len(r.Topics) == 0 {
		return nil, throttledError{time.Duration(r.ThrottleMillis) * time.Millisecond}
	}
	if !ok || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return nil, errNoPartition
	}
	p := &r.Topics[0].Partitions[0]
	return p, kerr.ErrorForCode(p.ErrorCode)
}

// lacksOffset tells that the error of a Fetch concerns the offset, not the replica.
func lacksOffset(err error) bool {
	for _, e := range []error{
		kerr.KafkaStorageError, kerr.CorruptMessage, kerr.OffsetOutOfRange, kerr.OffsetNotAvailable, kerr.UnknownServerError,
		kerr.OffsetMovedToTieredStorage,
	} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
