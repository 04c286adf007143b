package clients

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

// consoleSource fetches the console consumer's records. It outlasts a broker's restart, and a topic
// that is deleted and created again.
type consoleSource struct {
	cmd            cli.Command
	props          map[string]string
	opts           []kgo.Opt // all but the subscription
	topic, pattern string
	byPattern      bool
	partition      *int32 // of --partition
	start          kgo.Offset
	commitInterval time.Duration // negative: nothing is committed
	lookupTimeout  time.Duration

	client    *kgo.Client
	commits   *positionCommits // nil if nothing is committed
	polled    *polledRecords
	reachable bool // a broker has accepted the client
}

// newConsoleSource does not connect yet. timeout is that of --timeout-ms, or negative.
func newConsoleSource(cmd cli.Command, set *options.Set, timeout time.Duration) (*consoleSource, error) {
	text := func(name string) string { v, _ := set.Value(name); return v }
	props, err := consumerProperties(set, "consumer.config")
	if err != nil {
		return nil, err
	}
	if set.Has("from-beginning") {
		props["auto.offset.reset"] = "earliest"
	}
	for option, name := range map[string]string{"isolation-level": "isolation.level", "group": "group.id"} {
		if v := text(option); v != "" {
			props[name] = v
		}
	}
	s := &consoleSource{cmd: cmd, props: props, topic: text("topic"), pattern: text("include") + text("whitelist"),
		byPattern: !set.Has("topic"), commitInterval: -1, lookupTimeout: 5 * time.Second}
	if timeout >= 0 { // a partition without a leader must not keep the others from being printed
		s.lookupTimeout = min(s.lookupTimeout, timeout/2)
	}
	if set.Has("partition") {
		delete(props, "group.id")
		partition, err := cli.Int32(set, "partition", 0)
		if err != nil {
			return nil, err
		}
		s.partition = &partition
		if s.start, err = startOffset(text("offset"), set.Has("from-beginning")); err != nil {
			return nil, err
		}
	}
	connect.DefaultClientID(props, "console-consumer")
	config := &clientConfig{of: props}
	if props["group.id"] != "" && config.boolean("enable.auto.commit", true) {
		s.commitInterval = config.millis("auto.commit.interval.ms", 5000)
	}
	if config.err != nil {
		return nil, config.err
	}
	withoutCommits := maps.Clone(props)
	withoutCommits["enable.auto.commit"] = "false"
	opts, warnings, err := consumerOptions(withoutCommits)
	warnAll(cmd, warnings)
	s.opts = append(opts, kgo.KeepControlRecords()) // the position has to pass transaction markers
	if usesConsumerProtocol(props) {
		s.opts = append(s.opts, kgo.WithHooks(&fallbackWarning{cmd: cmd}))
	}
	return s, err
}

func (s *consoleSource) subscription() ([]kgo.Opt, error) {
	switch {
	case s.partition != nil:
		return []kgo.Opt{kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.topic: {*s.partition: s.start}})}, nil
	case !s.byPattern:
		return []kgo.Opt{kgo.ConsumeTopics(s.topic)}, nil
	}
	return consumedTopics(s.pattern)
}

func (s *consoleSource) open(more ...kgo.Opt) error {
	opts, err := s.subscription()
	if err != nil {
		return err
	}
	var commits *positionCommits
	if s.commitInterval >= 0 {
		commits = newPositionCommits(s.props, s.lookupTimeout)
		opts = append(opts, kgo.AdjustFetchOffsetsFn(commits.resolveStarts))
	}
	s.polled = newPolledRecords()
	if s.props["group.id"] != "" {
		opts = append(opts, rebalanceOptions(s.polled, commits)...)
	}
	client, err := connect.WithWarnings(s.cmd, s.props, slices.Concat(s.opts, opts, more)...)
	if err != nil {
		return err
	}
	s.client, s.commits = client, commits
	if commits != nil {
		commits.start(client, s.commitInterval)
	}
	return nil
}

// rebalanceOptions stops the printing of a partition before its position is committed for the next
// member. commits may be nil.
func rebalanceOptions(polled *polledRecords, commits *positionCommits) []kgo.Opt {
	giveUp := func(commit bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(ctx context.Context, client *kgo.Client, gone map[string][]int32) {
			polled.giveUp(gone)
			if commits == nil {
				return
			}
			if commit {
				_ = commits.commit(ctx, client) // the next member prints the records again
			}
			commits.forget(func(p topicPartition) bool { return slices.Contains(gone[p.Topic], p.Partition) })
		}
	}
	return []kgo.Opt{kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsRevoked(giveUp(true)), kgo.OnPartitionsLost(giveUp(false))}
}

// awaitTopic fails if no wait can help, as after a refused login.
func (s *consoleSource) awaitTopic(ctx context.Context) error {
	if s.byPattern {
		return awaitBroker(ctx, s.cmd, s.client)
	}
	return awaitTopic(ctx, s.cmd, s.client, s.topic, "Waiting for the topic "+s.topic)
}

// poll returns the next records and transaction markers. It returns none when ctx ends.
func (s *consoleSource) poll(ctx context.Context) (kgo.Fetches, error) {
	const perPoll = 1000
	if !s.reachable {
		err := s.awaitTopic(ctx)
		_, unresolved := errors.AsType[*net.DNSError](err) // the client goes on trying the name
		switch {
		case ctx.Err() != nil:
			return nil, nil
		case err != nil && !unresolved:
			return nil, err
		}
		s.reachable = true
	}
	fetches := s.client.PollRecords(ctx, perPoll)
	s.polled.renew() // no partition is given up between the poll and this
	s.client.AllowRebalance()
	for _, e := range fetches.Errors() {
		if !passes(e.Err) {
			return nil, e.Err
		}
	}
	return fetches, nil
}

// passes reports whether the client recovers from an error of a poll by itself.
func passes(err error) bool {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Retriable || slices.Contains([]*kerr.Error{kerr.UnknownMemberID, kerr.IllegalGeneration,
			kerr.RebalanceInProgress, kerr.FencedMemberEpoch, kerr.StaleMemberEpoch}, code)
	}
	_, truncated := errors.AsType[*kgo.ErrDataLoss](err)
	_, session := errors.AsType[*kgo.ErrGroupSession](err)
	return truncated || session || errors.Is(err, context.Canceled) || kgo.IsRetryableBrokerErr(err) || cluster.IsUnreachable(err)
}

// followRecreated changes to the new topic where a fetch has failed for the id of a deleted one. The
// error alone does not show that, because a broker that has just started knows no ids either.
func (s *consoleSource) followRecreated(ctx context.Context, fetches kgo.Fetches) error {
	for _, fetch := range fetches {
		for _, t := range fetch.Topics {
			if !slices.ContainsFunc(t.Partitions, func(p kgo.FetchPartition) bool { return errors.Is(p.Err, kerr.UnknownTopicID) }) {
				continue
			}
			id, err := topicID(ctx, s.client, t.Topic, false)
			if err == nil && id != t.TopicID && id != [16]byte{} && t.TopicID != [16]byte{} {
				return s.restart(t.Topic)
			}
		}
	}
	return nil
}

func (s *consoleSource) restart(topic string) error {
	s.cmd.Warn("The topic " + topic + " was deleted and created again")
	if s.commits != nil {
		s.commits.forget(func(p topicPartition) bool { return p.Topic == topic })
	}
	if s.byPattern { // the client finds the topic again, like any new one
		s.client.PurgeTopicsFromClient(topic)
		return nil
	}
	s.close()
	s.start = kgo.NewOffset().AtStart() // all of its records were written while the tool was running
	return s.open(kgo.ConsumeStartOffset(s.start))
}

// deliver calls print for a polled record, and then lets the next commit go past the record. It skips a
// record whose partition the member has given up.
func (s *consoleSource) deliver(r *kgo.Record, print func(*kgo.Record) error) error {
	return s.polled.ifAssigned(r, func() error {
		if err := print(r); err != nil {
			return err
		}
		if s.commits != nil {
			s.commits.pass(r)
		}
		return nil
	})
}

// forgetPositions prevents any further commit.
func (s *consoleSource) forgetPositions() {
	if s.commits != nil {
		s.commits.discard()
	}
}

// close commits the positions, and leaves the group.
func (s *consoleSource) close() {
	if s.commits != nil {
		s.commits.finish(s.cmd)
	}
	s.client.Close()
}
