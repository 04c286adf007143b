package cluster

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/elr"
	"barnabas/internal/protocol/extension"
)

// This file finds a broker that serves metadata while others do not respond or refuse Metadata
// requests. kgo alone is too slow at that: it waits for an unresponsive broker twice, and keeps
// retrying a bootstrap server that refuses.

const (
	nextBrokerAfter = time.Second
	maxBrokersToTry = 4
)

// metadataResult is a Metadata response and where it came from.
type metadataResult struct {
	resp *kmsg.MetadataResponse
	from int32 // the broker's id; negative if unknown
	// refused is the failure detection report of the first broker that was asked, if that broker
	// refused the request because its metadata is outdated.
	refused *extension.Liveness
}

// bulkMetadata is like Cluster.metadata, but bypasses kgo's metadata cache. If it returns
// ErrOutdatedMetadata, the result's refused field is set.
func (c *Cluster) bulkMetadata(ctx context.Context, topics []kmsg.MetadataRequestTopic) (metadataResult, error) {
	probe := c.findBroker(ctx)
	if probe.Err != nil {
		return metadataResult{}, probe.Err
	}
	listed, first := probe.Resp.(*kmsg.MetadataResponse), c.client.Broker(int(probe.Meta.NodeID))
	if len(listed.Brokers) == 0 && topics != nil { // the broker would call each topic unknown, or refuse
		return metadataResult{}, ErrNoMetadata
	}
	if listed.Version == 0 && topics == nil { // a version 0 response already lists all topics
		return metadataResult{resp: listed, from: probe.Meta.NodeID}, nil
	}
	resp, err := (&kmsg.MetadataRequest{Topics: topics, UnknownTags: elr.Asking()}).RequestWith(ctx, first)
	if err == nil && resp.ErrorCode == 0 {
		return metadataResult{resp: resp, from: probe.Meta.NodeID}, nil
	}
	found := c.metadataOfAny(ctx, brokersOf(listed), topics)
	if err != nil && !isTimeout(err) {
		limited, cancel := context.WithTimeout(ctx, brokerTimeout)
		defer cancel()
		if l, _ := livenessOf(limited, retryOnceRequestor{first}); l != nil && l.Outdated {
			found.refused = l
		}
	}
	switch {
	case found.resp != nil:
		return found, nil
	case found.refused != nil:
		return found, outdatedError(*found.refused.Broker)
	}
	found.resp, err = (&kmsg.MetadataRequest{Topics: topics, UnknownTags: elr.Asking()}).RequestWith(ctx, c.client)
	return found, err
}

// findBroker finds a broker that responds, by requesting the list of brokers. That also updates the
// client's broker addresses. While there is no response it sends further requests, and kgo gives
// each to another broker. The slower requests are not cancelled, since that would close connections
// that other requests use.
func (c *Cluster) findBroker(ctx context.Context) kgo.ResponseShard {
	responses := make(chan kgo.ResponseShard, maxBrokersToTry)
	for range maxBrokersToTry {
		go func() {
			responses <- c.requestMetadata(ctx, []kmsg.MetadataRequestTopic{})
		}()
		select {
		case response := <-responses:
			return response
		case <-time.After(nextBrokerAfter):
		}
	}
	return <-responses
}

// requestMetadata sends a Metadata request to any broker. A broker that no controller has reached
// lists no brokers, which says nothing about the cluster. kgo then forgets the brokers that it knew
// and turns to the next bootstrap server, so the request is repeated once for each of those.
func (c *Cluster) requestMetadata(ctx context.Context, topics []kmsg.MetadataRequestTopic) kgo.ResponseShard {
	for left := len(c.client.SeedBrokers()); ; left-- {
		shard := c.client.RequestSharded(ctx, &kmsg.MetadataRequest{Topics: topics, UnknownTags: elr.Asking()})[0]
		if shard.Err != nil || left == 0 || len(shard.Resp.(*kmsg.MetadataResponse).Brokers) > 0 {
			return shard
		}
	}
}

// requestAllBrokers sends a request that kgo repeats for each broker, such as ListGroups. If kgo learns
// of no broker, it asks only the bootstrap server, whose response would pass for the whole cluster's.
func (c *Cluster) requestAllBrokers(ctx context.Context, req kmsg.Request) ([]kgo.ResponseShard, error) {
	shards := c.client.RequestSharded(ctx, req)
	if slices.ContainsFunc(shards, func(s kgo.ResponseShard) bool { return hasLeft(s.Err) }) {
		shards = c.client.RequestSharded(ctx, req) // other brokers have taken over from that one
	}
	fromBootstrap := len(shards) == 1 && shards[0].Err == nil && shards[0].Meta.NodeID < 0
	if !fromBootstrap {
		return shards, nil
	}
	_, _, err := c.Brokers(ctx) // tries the other bootstrap servers
	if err != nil {
		return nil, err
	}
	return c.client.RequestSharded(ctx, req), nil
}

// metadataOfAny asks the brokers at the same time, and returns the first response, if any.
func (c *Cluster) metadataOfAny(ctx context.Context, brokers []Broker, topics []kmsg.MetadataRequestTopic) metadataResult {
	responses := make(chan metadataResult, len(brokers))
	for _, b := range brokers {
		go func() {
			ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
			defer cancel()
			resp, err := (&kmsg.MetadataRequest{Topics: topics, UnknownTags: elr.Asking()}).RequestWith(ctx, retryOnceRequestor{c.client.Broker(int(b.ID))})
			if err != nil || resp.ErrorCode != 0 || len(resp.Brokers) == 0 {
				resp = nil
			}
			responses <- metadataResult{resp: resp, from: b.ID}
		}()
	}
	for range brokers {
		if found := <-responses; found.resp != nil {
			return found
		}
	}
	return metadataResult{from: -1}
}

// metadata sends a Metadata request to any broker, and to the others if that one closes the
// connection. It fails with ErrNoMetadata rather than report an empty cluster.
func (c *Cluster) metadata(ctx context.Context, topics []kmsg.MetadataRequestTopic) (*kmsg.MetadataResponse, error) {
	if len(topics) > apis.MaxUnknownTopics {
		return c.metadataInPortions(ctx, topics)
	}
	resp, err := c.uncheckedMetadata(ctx, topics)
	if err == nil && len(resp.Brokers) == 0 {
		return nil, ErrNoMetadata
	}
	return resp, err
}

// metadataInPortions sends requests that a broker accepts even if none of their topics exists.
func (c *Cluster) metadataInPortions(ctx context.Context, topics []kmsg.MetadataRequestTopic) (last *kmsg.MetadataResponse, err error) {
	all := make([]kmsg.MetadataResponseTopic, 0, len(topics))
	for some := range slices.Chunk(topics, apis.MaxUnknownTopics) {
		if last, err = c.metadata(ctx, some); err != nil {
			return nil, err
		}
		all = append(all, last.Topics...)
	}
	last.Topics = all
	return last, nil
}

func (c *Cluster) uncheckedMetadata(ctx context.Context, topics []kmsg.MetadataRequestTopic) (*kmsg.MetadataResponse, error) {
	onlyBrokers := topics != nil && len(topics) == 0
	if !onlyBrokers {
		// If the request is slow, fetch the list of brokers in parallel. Until kgo has that list, it
		// retries the request only on the bootstrap servers.
		defer time.AfterFunc(nextBrokerAfter, func() { c.findBroker(ctx) }).Stop()
	}
	shard := c.requestMetadata(ctx, topics)
	resp, _ := shard.Resp.(*kmsg.MetadataResponse)
	// Only EOF needs the fallback below: kgo does not retry when a broker closes the connection on
	// its first request.
	if onlyBrokers || !errors.Is(shard.Err, io.EOF) {
		return resp, shard.Err
	}
	found, err := c.bulkMetadata(ctx, topics)
	return found.resp, err
}
