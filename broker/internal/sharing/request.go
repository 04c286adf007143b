package sharing

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/vfs"
	"barnabas/broker/wire"
	"barnabas/internal/engine/delivery"
	"barnabas/internal/sharestate"
)

// Request is a ShareFetch or ShareAcknowledge request that is authorized for its group.
type Request struct {
	Group, Member string
	Epoch         int32
	Connection    *wire.Conn
	Renews        bool
	Partitions    []RequestPartition
	Fetch         *FetchOptions // nil for ShareAcknowledge
	// Check returns why the client may not read a partition, or nil.
	Check func(PartitionID) error
}

// RequestPartition is a partition that a request names.
type RequestPartition struct {
	PartitionID
	Acknowledgements []delivery.Acknowledgement
}

// FetchOptions are the fields that only ShareFetch has.
type FetchOptions struct {
	delivery.Request
	MaxWait            time.Duration
	MinBytes, MaxBytes int64
	Forgotten          []PartitionID
}

// Response is the outcome of a Request.
type Response struct {
	Err        error
	LockMs     int32
	Partitions []*ResponsePartition // sorted by topic and index
}

// ResponsePartition is the outcome for one partition. The receiver releases Records.
type ResponsePartition struct {
	PartitionID
	Err, AcknowledgeErr error
	Records             vfs.FileRange
	Acquired            []sharestate.Range

	acknowledged *queue
	version      delivery.Version
}

func (r *Request) hasAcknowledgements() bool {
	return slices.ContainsFunc(r.Partitions, func(p RequestPartition) bool { return len(p.Acknowledgements) > 0 })
}

// Handle serves a request, and calls reply once. It applies the acknowledgements before it returns,
// so that they precede the end of the connection.
func (s *Service) Handle(req *Request, reply func(Response)) {
	f := &fetch{Service: s, Request: req, wake: make(chan struct{}, 1), results: map[PartitionID]*ResponsePartition{}}
	if err := s.begin(f); errors.Is(err, kerr.ShareSessionLimitReached) {
		delay := &waiter{ended: func() { reply(Response{Err: err}) }} // clients retry at once
		delay.park(s.fetches, req.Fetch.MaxWait, &req.Connection.Fetches)
		return
	} else if err != nil {
		reply(Response{Err: err})
		return
	}
	deadline := time.Now().Add(confirmTimeout)
	if acknowledges := req.hasAcknowledgements(); acknowledges || req.Fetch == nil {
		for _, p := range req.Partitions {
			r := f.result(p.PartitionID)
			r.AcknowledgeErr = cmp.Or(r.AcknowledgeErr, f.acknowledge(r, p.Acknowledgements))
			if !acknowledges && r.AcknowledgeErr == nil {
				delete(f.results, p.PartitionID) // as in Kafka
			}
		}
	}
	if req.Epoch == closeEpoch {
		s.end(f.session)
	}
	s.Go(func(context.Context) {
		if req.Fetch != nil && !req.Renews {
			f.run()
		}
		reply(f.confirm(deadline))
	})
}

func (f *fetch) result(id PartitionID) *ResponsePartition {
	if f.results[id] == nil {
		f.results[id] = &ResponsePartition{PartitionID: id}
	}
	return f.results[id]
}

func (f *fetch) acknowledge(r *ResponsePartition, acks []delivery.Acknowledgement) error {
	err := f.Check(r.PartitionID)
	if !errors.Is(err, kerr.UnknownTopicID) {
		err = cmp.Or(delivery.Validate(acks, f.Renews), err)
	}
	if err != nil || len(acks) == 0 {
		return err
	}
	q, err := f.queueOf(f.session, r.PartitionID, false)
	if err != nil {
		return err
	}
	if r.version, err = q.acknowledge(f.Member, acks); err != nil {
		return err
	}
	r.acknowledged = q
	for _, a := range acks {
		for _, kind := range a.Types {
			f.Counts.Acknowledged[kind].Add((a.Last - a.First + 1) / int64(len(a.Types)))
		}
	}
	return nil
}

// confirm waits until the acknowledgements are stored, and returns the response.
func (f *fetch) confirm(deadline time.Time) Response {
	resp := Response{LockMs: int32(f.cfg.Groups(f.Group).LockMs)}
	for _, r := range f.results {
		if r.acknowledged != nil && r.AcknowledgeErr == nil {
			r.AcknowledgeErr = r.acknowledged.awaitStored(r.version, deadline)
		}
		resp.Partitions = append(resp.Partitions, r)
	}
	for _, s := range f.sources {
		// A later leader may have delivered these records already.
		if r := f.results[s.PartitionID]; r != nil && r.Acquired != nil && s.queue.ctx.Err() != nil {
			r.Records.Release()
			r.Records, r.Acquired, r.Err = vfs.FileRange{}, nil, kerr.NotLeaderForPartition
		}
	}
	slices.SortFunc(resp.Partitions, func(a, b *ResponsePartition) int {
		return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Index, b.Index))
	})
	return resp
}
