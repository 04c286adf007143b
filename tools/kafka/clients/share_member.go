package clients

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

// notForShareGroups are the configs that Kafka's share consumer refuses, each with the group config
// that replaces it.
var notForShareGroups = map[string]string{
	"auto.offset.reset": "share.auto.offset.reset", "isolation.level": "share.isolation.level",
	"session.timeout.ms": "share.session.timeout.ms", "heartbeat.interval.ms": "share.heartbeat.interval.ms",
	"enable.auto.commit": "", "group.instance.id": "", "group.protocol": "", "group.remote.assignor": "",
	"interceptor.classes": "", "partition.assignment.strategy": "",
}

const shareBackoff = 100 * time.Millisecond

// shareMember is a member of a share group, for one topic. It acquires records only on demand.
//
// kgo's share consumer fetches ahead, and releases those records when it closes. That counts as a
// delivery, so a record at its last attempt would be archived without having been printed.
type shareMember struct {
	cmd              cli.Command
	client           *kgo.Client
	group, topic, id string
	request          kmsg.ShareFetchRequest // the configured fields
	autoCreate       bool

	ctx        context.Context // ends with a signal, or with the heartbeat's fatal error
	stop       context.CancelCauseFunc
	heartbeats sync.WaitGroup
	assignment atomic.Pointer[kmsg.ShareGroupHeartbeatResponseAssignment]

	shareFetches
}

func newShareMember(ctx context.Context, cmd cli.Command, set *options.Set) (*shareMember, error) {
	props, err := consumerProperties(set, "consumer-config")
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(props)) {
		if instead, refused := notForShareGroups[name]; refused {
			if instead != "" {
				instead = " Set the group's " + instead + " with kafka-configs."
			}
			return nil, &cli.Exception{Class: "org.apache.kafka.common.config.ConfigException", Reason: name + " cannot be set when using a share group." + instead}
		}
	}
	m := &shareMember{cmd: cmd, topic: set.Values("topic")[0], id: cli.RandomUUID(),
		group: consoleProperties(props).get("group.id", "console-share-consumer")}
	m.decoded = map[int32]decodedBatches{}
	if set.Has("group") {
		m.group = set.Values("group")[0]
	}
	if strings.TrimSpace(m.group) == "" || strings.TrimSpace(m.topic) == "" {
		return nil, &cli.ArgumentError{Reason: "The group id and the topic must not be empty."}
	}
	s := &clientConfig{of: props}
	number := func(name string, def int64) int32 { return int32(min(s.number(name, def), 1<<30)) }
	props["share.acquire.mode"] = strings.ToLower(props["share.acquire.mode"])
	m.request = kmsg.ShareFetchRequest{GroupID: &m.group, MemberID: &m.id, MaxWaitMillis: number("fetch.max.wait.ms", 500),
		MinBytes: number("fetch.min.bytes", 1), MaxBytes: number("fetch.max.bytes", 50<<20), MaxRecords: max(number("max.poll.records", 500), 1),
		ShareAcquireMode: choice(s, "share.acquire.mode", "batch_optimized", []named[int8]{{"batch_optimized", 0}, {"record_limit", recordLimit}})}
	if m.autoCreate = s.boolean("allow.auto.create.topics", true); s.err != nil {
		return nil, s.err
	}
	s.ignoreAll(ignoredClientConfigs)
	warnAll(cmd, s.warnings)
	connect.DefaultClientID(props, "console-share-consumer")
	// A session ends with its connection, which is idle while the output is blocked.
	if m.client, err = connect.WithWarnings(cmd, props, kgo.ConnIdleTimeout(9*time.Minute)); err != nil {
		return nil, err
	}
	m.ctx, m.stop = context.WithCancelCause(ctx)
	m.heartbeats.Go(func() { m.stop(m.heartbeat()) })
	return m, nil
}

// fatal returns the error unless a later attempt may succeed.
func fatal(err error) error {
	passing := []*kerr.Error{kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch, kerr.FencedStateEpoch}
	if code, ok := errors.AsType[*kerr.Error](err); ok && !code.Retriable && !slices.Contains(passing, code) {
		return err
	}
	if unsupported, ok := errors.AsType[*cli.UnsupportedRequest](cli.ExplainNoShareGroups(err)); ok {
		return unsupported
	}
	return nil
}

// heartbeat keeps the membership until the member stops.
func (m *shareMember) heartbeat() error {
	if err := awaitBroker(m.ctx, m.cmd, m.client); err != nil {
		return err
	}
	for epoch := int32(0); m.ctx.Err() == nil; {
		// With the subscription, each response has the assignment, so a lost one does no harm.
		req := kmsg.ShareGroupHeartbeatRequest{GroupID: m.group, MemberID: m.id, MemberEpoch: epoch, SubscribedTopicNames: []string{m.topic}}
		resp, err := req.RequestWith(m.ctx, m.client)
		if err == nil {
			err = cli.CheckResponse(resp.ErrorCode, resp.ErrorMessage)
		}
		interval := shareBackoff
		switch {
		case err == nil:
			epoch, interval = resp.MemberEpoch, max(interval, time.Duration(resp.HeartbeatIntervalMillis)*time.Millisecond)
			m.assignment.Store(cmp.Or(resp.Assignment, m.assignment.Load()))
		case epoch > 0 && (errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedMemberEpoch) || errors.Is(err, kerr.GroupIDNotFound)):
			epoch = 0
			m.assignment.Store(nil)
		case fatal(err) != nil:
			return fatal(err)
		}
		wait.For(m.ctx, interval)
	}
	return nil
}

// close sends the acknowledgements and leaves the group. It fails if any acknowledgement has.
func (m *shareMember) close() error {
	defer m.client.Close() // which ends the sessions
	m.sendAcks(true)
	m.stop(nil)
	m.heartbeats.Wait()
	if len(m.client.DiscoveredBrokers()) > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		// After a failure, the session timeout removes the member.
		_, _ = m.client.Request(ctx, &kmsg.ShareGroupHeartbeatRequest{GroupID: m.group, MemberID: m.id, MemberEpoch: -1})
	}
	if m.ackFailed {
		return cli.ErrIncomplete
	}
	return nil
}
