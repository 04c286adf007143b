package mirror

// This file decides, without side effects, whether a partition may be fetched from the leader that
// the source's metadata names.

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

// location is where the source has a partition.
type location struct {
	topicID topicref.TopicID
	leader  partition.Endpoint
	epoch   int32 // the source's leader epoch
}

// lookup is the result of a Metadata request for one partition, with the state of its copy.
type lookup struct {
	found       location
	sourceID    string    // the id of the topic that is copied, or "" if the source had none
	fetchingAt  *location // nil unless the partition is being fetched
	stoppedAt   *location // nil unless it has stopped
	ownEpoch    int32     // the leader epoch of the copy
	latestEpoch int32     // that of the copy's last batch, or -1
}

// placement is what the Copier does with a partition after a lookup.
type placement int

const (
	startFetching      placement = iota // from the leader that was found
	keepFetching                        // from the same leader as before
	stayStopped                         // until the next refresh of all leaders
	stopAsRecreated                     // the source has another topic of this name
	awaitHigherEpoch                    // until the controller has raised the copy's leader epoch
	awaitNewerMetadata                  // the leader that was found is older than the copy's records
)

// decidePlacement decides whether a partition is fetched from the leader that a lookup has found.
func decidePlacement(l lookup) placement {
	switch {
	case isOtherTopic(l.sourceID, l.found.topicID):
		// Its records would be appended to those of the deleted topic.
		return stopAsRecreated
	case l.fetchingAt != nil && l.found == *l.fetchingAt:
		return keepFetching
	case l.fetchingAt != nil && l.found.epoch < l.fetchingAt.epoch:
		// The broker that responded has stale metadata.
		return keepFetching
	case l.stoppedAt != nil && l.found == *l.stoppedAt:
		// Only another leader can have the records after all.
		return stayStopped
	case l.found.epoch >= l.ownEpoch:
		// Batches keep their leader epochs. Followers could not truncate by epoch if those reached
		// the copy's own.
		return awaitHigherEpoch
	case l.found.epoch < l.latestEpoch:
		// A replaced leader lacks the copy's last records, which would look like a truncation.
		return awaitNewerMetadata
	}
	return startFetching
}

// isOtherTopic reports whether the source has another topic than the one with sourceID, which is
// being copied. If either id is unknown, nothing shows that.
func isOtherTopic(sourceID string, found topicref.TopicID) bool {
	return sourceID != "" && !found.IsZero() && found.String() != sourceID
}

// metadata is a Metadata response of the source, indexed.
type metadata struct {
	locations  map[topicref.TopicPartition]location // of the partitions with a live leader
	errors     map[string]error                     // by topic
	ids        map[string]topicref.TopicID
	hasBrokers bool
}

// readMetadata indexes a Metadata response. It fails unless the response is from the cluster with
// clusterID, since another cluster may have taken over the source's address.
func readMetadata(resp *kmsg.MetadataResponse, clusterID string) (metadata, error) {
	m := metadata{
		locations:  map[topicref.TopicPartition]location{},
		errors:     map[string]error{},
		ids:        map[string]topicref.TopicID{},
		hasBrokers: len(resp.Brokers) > 0,
	}
	if id := orEmpty(resp.ClusterID); id != clusterID {
		return m, errOtherCluster(id, clusterID)
	}
	brokers := map[int32]partition.Endpoint{}
	for _, b := range resp.Brokers {
		brokers[b.NodeID] = partition.Endpoint{ID: b.NodeID, Host: b.Host, Port: b.Port}
	}
	for _, t := range resp.Topics {
		name := orEmpty(t.Topic)
		m.errors[name] = kerr.ErrorForCode(t.ErrorCode)
		m.ids[name] = t.TopicID
		for _, p := range t.Partitions {
			if leader, live := brokers[p.Leader]; live {
				tp := topicref.TopicPartition{Topic: name, Partition: p.Partition}
				m.locations[tp] = location{topicID: t.TopicID, leader: leader, epoch: p.LeaderEpoch}
			}
		}
	}
	return m, nil
}

// orEmpty returns the value of a nullable string, or "" for null.
func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// errOtherCluster says that the cluster at the source's address is not the one that is mirrored.
func errOtherCluster(foundID, storedID string) error {
	return fmt.Errorf("the source's cluster id is %q, and was %q when the mirror was created", foundID, storedID)
}

var errNoLeader = errors.New("the partition has no leader at the source")

// locate returns where the source has a partition of the topic with sourceID. A missing topic is an
// error like any other, since absence does not show that it was deleted. For a recreated topic the
// location has only the new id, because that topic may have fewer partitions.
func (m metadata) locate(tp topicref.TopicPartition, sourceID string) (location, error) {
	if id := m.ids[tp.Topic]; isOtherTopic(sourceID, id) {
		return location{topicID: id}, nil
	}
	if at, found := m.locations[tp]; found {
		return at, nil
	}
	return location{}, cmp.Or(m.errors[tp.Topic], errNoLeader)
}

// saysAbsent reports whether the response says that the source has no topic of a name. A topic that
// the account may not describe has another error. A broker that has just started lists neither
// topics nor brokers, so its response shows nothing.
func (m metadata) saysAbsent(topic string) bool {
	return m.hasBrokers && errors.Is(m.errors[topic], kerr.UnknownTopicOrPartition)
}
