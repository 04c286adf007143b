// Package txnpeers connects the transaction coordinator to the cluster. It sends markers to
// partition leaders, and verification requests to transaction coordinators.
package txnpeers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/coordinator/statetopic"
	"barnabas/broker/metadata"
	"barnabas/broker/peer"
	"barnabas/broker/txn"
	"barnabas/internal/base/logging"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// Cluster implements txn.Cluster.
type Cluster struct {
	BrokerID int32
	Metadata *metadata.Cache
	ZK       *zkstate.Client

	// A marker waits for replication and blocks its connection meanwhile, so markers have
	// connections of their own.
	MarkerPeers, VerifyPeers *peer.Pool
	// WriteLocal writes the markers of partitions that this broker leads.
	WriteLocal func(markers []*txn.Marker, done func([][]error))

	Log            *logrus.Entry
	VerifyFailures *logging.Causes
}

// The highest request versions that are sent. Verification needs AddPartitionsToTxn version 4 or
// later, which brokers before Kafka 3.5 lack.
const (
	markersVersion     = 1
	verifyVersion      = 5
	firstVerifyVersion = 4
)

// Leader implements txn.Cluster.
func (c Cluster) Leader(tp topicref.TopicPartition) (int32, bool) {
	snapshot := c.Metadata.Load()
	p := snapshot.Partition(tp.Topic, tp.Partition)
	if p == nil {
		return txn.NoBroker, false
	}
	return liveLeaderOf(snapshot, p), true
}

func liveLeaderOf(s *metadata.Snapshot, p *metadata.Partition) int32 {
	if p.Leader == metadata.NoLeader || s.Brokers[p.Leader] == nil {
		return txn.NoBroker
	}
	return p.Leader
}

// Coordinator implements txn.Cluster.
func (c Cluster) Coordinator(partition int32) int32 {
	snapshot := c.Metadata.Load()
	if p := snapshot.Partition(statetopic.Transactions, partition); p != nil {
		return liveLeaderOf(snapshot, p)
	}
	return txn.NoBroker
}

// WriteMarkers implements txn.Cluster.
func (c Cluster) WriteMarkers(ctx context.Context, broker int32, markers []*txn.Marker) [][]error {
	if broker == c.BrokerID {
		return c.writeLocal(ctx, markers)
	}
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	for _, m := range markers {
		to := kmsg.NewWriteTxnMarkersRequestMarker()
		to.ProducerID, to.ProducerEpoch, to.Committed, to.CoordinatorEpoch = m.Producer.ID, m.Producer.Epoch, m.Commit, m.CoordinatorEpoch
		eachTopic(m.Partitions, func(topic string, partitions []int32) {
			to.Topics = append(to.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: topic, Partitions: partitions})
		})
		req.Markers = append(req.Markers, to)
	}
	reply, err := c.MarkerPeers.Request(ctx, broker, req, markersVersion)
	if err != nil {
		return failedMarkers(markers, err)
	}
	return markerResults(markers, reply.(*kmsg.WriteTxnMarkersResponse))
}

func (c Cluster) writeLocal(ctx context.Context, markers []*txn.Marker) [][]error {
	written := make(chan [][]error, 1)
	c.WriteLocal(markers, func(results [][]error) { written <- results })
	select {
	case results := <-written:
		return results
	case <-ctx.Done():
		return failedMarkers(markers, ctx.Err())
	}
}

func failedMarkers(markers []*txn.Marker, err error) [][]error {
	results := make([][]error, len(markers))
	for i, m := range markers {
		results[i] = slices.Repeat([]error{err}, len(m.Partitions))
	}
	return results
}

// markerResults extracts each marker's errors from a response. The response is keyed by producer
// id, so two markers of one producer may share an entry.
func markerResults(markers []*txn.Marker, resp *kmsg.WriteTxnMarkersResponse) [][]error {
	type row struct {
		producer int64
		tp       topicref.TopicPartition
	}
	codes := map[row]int16{}
	for _, m := range resp.Markers {
		for _, topic := range m.Topics {
			for _, p := range topic.Partitions {
				codes[row{m.ProducerID, topicref.TopicPartition{Topic: topic.Topic, Partition: p.Partition}}] = p.ErrorCode
			}
		}
	}
	results := make([][]error, len(markers))
	for i, m := range markers {
		for _, tp := range m.Partitions {
			code, responded := codes[row{m.Producer.ID, tp}]
			err := kerr.ErrorForCode(code)
			if !responded {
				err = kerr.UnknownServerError
			}
			results[i] = append(results[i], err)
		}
	}
	return results
}

// Verify implements txn.Cluster.
func (c Cluster) Verify(ctx context.Context, broker int32, reqs []*txn.PartitionsRequest) [][]error {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	for _, r := range reqs {
		to := kmsg.NewAddPartitionsToTxnRequestTransaction()
		to.TransactionalID, to.ProducerID, to.ProducerEpoch, to.VerifyOnly = r.ID, r.Producer.ID, r.Producer.Epoch, true
		eachTopic(r.Partitions, func(topic string, partitions []int32) {
			to.Topics = append(to.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: topic, Partitions: partitions})
		})
		req.Transactions = append(req.Transactions, to)
	}
	reply, err := c.sendVerification(ctx, broker, req)
	switch {
	case errors.Is(err, kerr.UnsupportedVersion):
		return verifyResults(reqs, func(*txn.PartitionsRequest, topicref.TopicPartition) error { return nil })
	case err != nil:
		c.logVerifyFailure(ctx, broker, err)
		return verifyResults(reqs, func(*txn.PartitionsRequest, topicref.TopicPartition) error { return kerr.NetworkException })
	}
	resp := reply.(*kmsg.AddPartitionsToTxnResponse)
	if resp.ErrorCode != 0 {
		err := kerr.ErrorForCode(resp.ErrorCode)
		if errors.Is(err, kerr.ClusterAuthorizationFailed) {
			// This broker lacks a permission. That is not the client's fault, and a retry would not
			// help, so the client gets a fatal error that does not blame its own ACLs.
			c.logVerifyFailure(ctx, broker, fmt.Errorf("this broker's principal lacks ClusterAction on the cluster: %w", err))
			err = kerr.InvalidTxnState
		}
		return verifyResults(reqs, func(*txn.PartitionsRequest, topicref.TopicPartition) error { return err })
	}
	codes := map[string]map[topicref.TopicPartition]int16{}
	for i := range resp.Transactions {
		row := &resp.Transactions[i]
		codes[row.TransactionalID] = map[topicref.TopicPartition]int16{}
		for _, topic := range row.Topics {
			for _, p := range topic.Partitions {
				codes[row.TransactionalID][topicref.TopicPartition{Topic: topic.Topic, Partition: p.Partition}] = p.ErrorCode
			}
		}
	}
	return verifyResults(reqs, func(r *txn.PartitionsRequest, tp topicref.TopicPartition) error {
		code, responded := codes[r.ID][tp]
		if !responded {
			return kerr.UnknownServerError
		}
		return kerr.ErrorForCode(code)
	})
}

// logVerifyFailure logs once why a verification has failed. The producer gets only a general error.
func (c Cluster) logVerifyFailure(ctx context.Context, broker int32, err error) {
	stopping := ctx.Err() != nil
	if !stopping && c.VerifyFailures.IsNew(time.Now(), fmt.Sprint(broker, logging.WithoutNumbers(err))) {
		c.Log.WithError(err).Infof("Cannot verify transactions with their coordinator, broker %d", broker)
	}
}

func verifyResults(reqs []*txn.PartitionsRequest, of func(*txn.PartitionsRequest, topicref.TopicPartition) error) [][]error {
	results := make([][]error, len(reqs))
	for i, r := range reqs {
		for _, tp := range r.Partitions {
			results[i] = append(results[i], of(r, tp))
		}
	}
	return results
}

// sendVerification fails with UNSUPPORTED_VERSION if the coordinator cannot verify.
func (c Cluster) sendVerification(ctx context.Context, broker int32, req *kmsg.AddPartitionsToTxnRequest) (kmsg.Response, error) {
	to, err := c.VerifyPeers.Peer(broker)
	if err != nil {
		return nil, err
	}
	if err := to.Negotiate(ctx, req, verifyVersion); err != nil {
		return nil, err
	}
	if req.Version < firstVerifyVersion {
		return nil, kerr.UnsupportedVersion
	}
	return to.Do(ctx, req)
}

// eachTopic groups partitions by topic, in the order of their first appearance.
func eachTopic(list []topicref.TopicPartition, f func(topic string, partitions []int32)) {
	var topics []string
	byTopic := map[string][]int32{}
	for _, tp := range list {
		if byTopic[tp.Topic] == nil {
			topics = append(topics, tp.Topic)
		}
		byTopic[tp.Topic] = append(byTopic[tp.Topic], tp.Partition)
	}
	for _, topic := range topics {
		f(topic, byTopic[topic])
	}
}

// Deleted implements txn.Cluster.
func (c Cluster) Deleted(ctx context.Context, tp topicref.TopicPartition) bool {
	found, err := c.ZK.Do(ctx, []zkstate.Op{zkstate.Exists(zkstate.DeleteTopicPath(tp.Topic)),
		zkstate.Exists(zkstate.PartitionStatePath(tp.Topic, tp.Partition))})
	return err == nil && (found[0].Err == nil || errors.Is(found[1].Err, zkstate.ErrNoNode))
}
