package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
)

// ErrOutdatedMetadata means that a broker refuses Metadata requests because its metadata may be
// outdated. A Barnabas broker does this to make its clients use other brokers.
var ErrOutdatedMetadata = errors.New("it refuses Metadata requests because its metadata may be outdated")

var errStalled = errors.New("a log directory is stalled")

// livenessOf fetches a broker's failure detection report: the stalled disks and unresponsive
// brokers that it has noticed. It returns nil for Apache Kafka.
func livenessOf(ctx context.Context, via kmsg.Requestor) (*extension.Liveness, error) {
	return callLogDirs(ctx, via, extension.LivenessSubject, extension.LogDirsQuery{Liveness: true})
}

// readLiveness fetches the brokers' failure detection reports. It includes brokers whose Metadata
// request failed without a timeout, since they may have refused it for outdated metadata.
func (c *Cluster) readLiveness(ctx context.Context, s *Snapshot) {
	ids := s.Answering()
	for id, err := range s.Silent {
		if !isTimeout(err) {
			ids = append(ids, id)
		}
	}
	type report struct {
		liveness *extension.Liveness
		received time.Time
	}
	all, failures := requestEachBroker(ctx, ids, func(ctx context.Context, id int32) (report, error) {
		l, err := livenessOf(ctx, retryOnceRequestor{c.client.Broker(int(id))})
		return report{l, time.Now()}, err
	})
	s.ClockOffsets = map[int32]time.Duration{}
	for id, r := range all {
		l := r.liveness
		if l == nil {
			continue
		}
		// Another broker responds if the advertised address is wrong.
		if l.Process != nil && l.Process.TimeMs != 0 && *l.Broker == id {
			s.ClockOffsets[id] = time.UnixMilli(l.Process.TimeMs).Sub(r.received)
		}
		s.Liveness[id] = l
		if l.Outdated && s.Silent[id] != nil {
			s.Silent[id] = ErrOutdatedMetadata
		}
	}
	for _, id := range slices.Sorted(maps.Keys(failures)) {
		// Do not record a denied or unsupported request here. readDirs already does, since it sends
		// the same kind of request.
		if err := failures[id]; s.Silent[id] == nil && !isDenied(err) && !isUnsupported(err) {
			s.recordFetchFailure(OtherCheck, fmt.Sprintf("failure reports of broker %d", id), err)
		}
	}
}

// replaceOutdatedMetadata reads the metadata again if it may have come from a broker that reports
// it as outdated, since such a broker refuses only some requests. Without another broker it stays.
func (c *Cluster) replaceOutdatedMetadata(ctx context.Context, s *Snapshot) {
	outdated := func(id int32) bool { return s.Liveness[id] != nil && s.Liveness[id].Outdated }
	if !slices.ContainsFunc(s.Answering(), outdated) {
		return
	}
	current := slices.DeleteFunc(slices.Clone(s.Brokers), func(b Broker) bool { return s.Silent[b.ID] != nil || outdated(b.ID) })
	found := c.metadataOfAny(ctx, current, nil)
	if found.resp == nil {
		return
	}
	s.setMetadata(found.resp)
	for id := range s.Liveness {
		if outdated(id) {
			delete(s.Views, id)
			s.Silent[id] = ErrOutdatedMetadata
		}
	}
	maps.DeleteFunc(s.Silent, func(id int32, _ error) bool {
		return !slices.ContainsFunc(s.Brokers, func(b Broker) bool { return b.ID == id })
	})
}

// hasStalledDisk reports whether a broker has a stalled disk, so that a request that needs its
// disks may hang.
func (s *Snapshot) hasStalledDisk(id int32) bool {
	return s.Liveness[id] != nil && len(s.Liveness[id].Current.Stalled) > 0
}

// MetadataError says why a snapshot has no brokers, or is nil.
func (s *Snapshot) MetadataError() error {
	if len(s.Brokers) > 0 {
		return nil
	}
	// Without metadata, Liveness has at most one entry, that of the bootstrap broker.
	for id, l := range s.Liveness {
		if l.Outdated {
			return outdatedError(id)
		}
	}
	return ErrNoMetadata
}

func outdatedError(id int32) error {
	return fmt.Errorf("only broker %d responds, and %w", id, ErrOutdatedMetadata)
}
