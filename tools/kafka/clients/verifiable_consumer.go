package clients

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/subcommands"
	"barnabas/tools/plan"
)

var verifiableConsumerCommand = subcommands.Command{
	Name: "verifiable-consumer", Doc: "This tool consumes messages from a specific topic and emits consumer events (e.g. " +
		"group rebalances, received messages, and offsets committed) as JSON objects to STDOUT.",
	OneOf: [][]string{{"bootstrap-server", "broker-list"}},
	Arguments: []subcommands.Argument{
		{Name: "topic", Value: "TOPIC", Required: true, Doc: "the topic"},
		{Name: "group-protocol", Value: "GROUP_PROTOCOL", Default: "classic", Doc: "classic or consumer"},
		{Name: "group-remote-assignor", Value: "GROUP_REMOTE_ASSIGNOR", Doc: "uniform (the default) or range; only with the consumer protocol"},
		{Name: "group-id", Value: "GROUP_ID", Required: true, Doc: "the group"},
		{Name: "group-instance-id", Value: "GROUP_INSTANCE_ID", Doc: "makes this a static member"},
		{Name: "max-messages", Value: "MAX-MESSAGES", Number: subcommands.Integer, Default: "-1",
			Doc: "how many messages to consume; -1 is until the process is ended"},
		{Name: "session-timeout", Value: "TIMEOUT_MS", Number: subcommands.Integer, Default: "30000",
			Doc: "session timeout of the member in milliseconds; only with the classic protocol"},
		{Name: "verbose", Doc: "print an event for every record"},
		{Name: "enable-autocommit", Doc: "commit offsets every few seconds, not after each poll"},
		{Name: "reset-policy", Value: "RESETPOLICY", Default: "earliest",
			Doc: "where to begin without a committed offset: earliest, latest or none, which is an error"},
		{Name: "assignment-strategy", Value: "ASSIGNMENTSTRATEGY",
			Default: "org.apache.kafka.clients.consumer.RangeAssignor", Doc: "partition assignment strategy: " +
				"RangeAssignor, RoundRobinAssignor, StickyAssignor or CooperativeStickyAssignor; only with the classic protocol"},
		{Name: "consumer.config", Value: "CONFIG_FILE", Doc: "properties file with consumer configs; options override them"},
		{Name: "bootstrap-server", Value: "HOST1:PORT1[,HOST2:PORT2[...]]", Doc: "brokers to connect to"},
		{Name: "broker-list", Value: "HOST1:PORT1[,HOST2:PORT2[...]]", Doc: "old name of --bootstrap-server"},
	},
}

// VerifiableConsumer is kafka-verifiable-consumer.
func VerifiableConsumer(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	stderr = &cli.SyncWriter{W: stderr}
	if len(args) == 0 {
		_, err := verifiableConsumerCommand.Parse([]string{"--help"})
		_ = subcommands.Report(err, stdout, stderr)
		return 0
	}
	call, err := verifiableConsumerCommand.Parse(args)
	if err != nil {
		return subcommands.Report(err, stdout, stderr)
	}
	cmd := cli.Command{Class: "org.apache.kafka.tools.VerifiableConsumer", Stdout: stdout, Stderr: stderr}
	v, err := newVerifiableConsumer(cmd, call)
	if err != nil {
		fmt.Fprintf(stderr, "verifiable-consumer: error: %s\n", err)
		return 1
	}
	ctx, restore := cli.UntilStopped()
	defer restore()
	ctx, release := cli.WhileRead(ctx, stdout)
	defer release()
	if err := v.run(ctx, cmd); err != nil {
		description := cli.ErrorDescription(err)
		if v.consumerProtocol {
			description = err.Error() // with the coordinator's reason
		}
		fmt.Fprintf(stderr, "%sError during processing, terminating consumer process:  (%s)\n%s: %s\n",
			cmd.LogLine("ERROR"), cmd.Class, cli.ExceptionClass(err), description)
		if cli.Strict() {
			return 1
		}
	}
	return cli.StopCode(ctx)
}

// verifiableConsumer consumes a topic and prints its events. Rebalances wait while records are
// processed, so that no record of a partition is printed after its revocation.
type verifiableConsumer struct {
	eventLog
	client           *kgo.Client
	topic            string
	consumerProtocol bool
	left             int64 // messages left to consume; negative: unlimited
	verbose          bool
	autoCommit       bool
	perPoll          int
}

type (
	topicPartition struct {
		Topic     string `json:"topic"`
		Partition int32  `json:"partition"`
	}
	partitionsEvent struct {
		event
		Partitions []topicPartition `json:"partitions"`
	}
	recordEvent struct {
		event
		Key   *string `json:"key"`
		Value *string `json:"value"`
		topicPartition
		Offset int64 `json:"offset"`
	}
	consumedEvent struct {
		event
		Count      int                  `json:"count"`
		Partitions []consumedPartitions `json:"partitions"`
	}
	consumedPartitions struct {
		topicPartition
		Count int   `json:"count"`
		First int64 `json:"minOffset"`
		Last  int64 `json:"maxOffset"`
	}
	committedEvent struct {
		event
		Offsets []committedOffset `json:"offsets"`
		Error   string            `json:"error,omitempty"`
		Success bool              `json:"success"`
	}
	committedOffset struct {
		topicPartition
		Offset int64 `json:"offset"`
	}
)

func newVerifiableConsumer(cmd cli.Command, call *subcommands.Call) (*verifiableConsumer, error) {
	v := &verifiableConsumer{eventLog: eventLog{out: cmd.Stdout}, topic: call.Value("topic"),
		left: call.Int("max-messages"), verbose: call.Has("verbose"), autoCommit: call.Has("enable-autocommit")}
	props, err := connect.Options{Servers: []string{"bootstrap-server", "broker-list"},
		File: "consumer.config", Single: ""}.Properties(connect.CallArguments{Call: call})
	if err != nil {
		return nil, err
	}
	for name, argument := range map[string]string{"group.id": "group-id", "group.instance.id": "group-instance-id",
		"session.timeout.ms": "session-timeout", "auto.offset.reset": "reset-policy",
		"partition.assignment.strategy": "assignment-strategy", "group.protocol": "group-protocol", "group.remote.assignor": "group-remote-assignor"} {
		if call.Has(argument) {
			props[name] = call.Value(argument)
		}
	}
	v.consumerProtocol = usesConsumerProtocol(props)
	props["enable.auto.commit"] = fmt.Sprint(v.autoCommit)
	connect.DefaultClientID(props, "consumer-"+props["group.id"]+"-1")
	opts, warnings, err := consumerOptions(props)
	if err != nil {
		return nil, err
	}
	warnAll(cmd, warnings)
	if v.perPoll, err = recordsPerPoll(props); err != nil {
		return nil, err
	}
	revoked := func(_ context.Context, client *kgo.Client, partitions map[string][]int32) {
		if v.autoCommit {
			commitPrinted(client)
		}
		v.emitPartitions("partitions_revoked", partitions)
	}
	if !v.consumerProtocol { // otherwise run subscribes, once it knows that the broker has the protocol
		opts = append(opts, kgo.ConsumeTopics(v.topic))
	}
	opts = append(opts, kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			v.emitPartitions("partitions_assigned", partitions)
		}),
		kgo.OnPartitionsRevoked(revoked),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			if len(partitions) > 0 {
				v.emitPartitions("partitions_revoked", partitions)
			}
		}))
	v.client, err = connect.WithWarnings(cmd, props, opts...)
	return v, err
}

func (v *verifiableConsumer) emitPartitions(name string, partitions map[string][]int32) {
	list := []topicPartition{}
	for _, topic := range slices.Sorted(maps.Keys(partitions)) {
		for _, id := range slices.Sorted(slices.Values(partitions[topic])) {
			list = append(list, topicPartition{topic, id})
		}
	}
	v.emit(partitionsEvent{now(name), list})
}

// run consumes until it has enough messages, a fatal error occurs, or the context ends.
func (v *verifiableConsumer) run(ctx context.Context, cmd cli.Command) error {
	v.emit(now("startup_complete"))
	defer func() {
		v.client.CloseAllowingRebalance()
		v.emit(now("shutdown_complete"))
	}()
	if err := awaitBroker(ctx, cmd, v.client); err != nil || ctx.Err() != nil {
		return err
	}
	defer noticeInBackground(cmd, v.client, v.topic)()
	if v.consumerProtocol {
		if err := requireConsumerProtocol(ctx, v.client); err != nil {
			return err
		}
		v.client.AddConsumeTopics(v.topic)
	}
	for v.left != 0 && ctx.Err() == nil {
		fetches := v.client.PollRecords(ctx, v.perPoll)
		err := errors.Join(v.consumed(fetches), fatalPollError(fetches))
		v.client.AllowRebalance()
		if err != nil {
			return err
		}
	}
	return nil
}

// consumed prints and commits the polled records, up to the remaining count.
func (v *verifiableConsumer) consumed(fetches kgo.Fetches) error {
	if fetches.NumRecords() == 0 {
		return nil
	}
	line := consumedEvent{now("records_consumed"), fetches.NumRecords(), []consumedPartitions{}}
	offsets := map[string]map[int32]kgo.EpochOffset{}
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		records := p.Records
		if v.left >= 0 {
			records = records[:min(int64(len(records)), v.left)]
			v.left -= int64(len(records))
		}
		if len(records) == 0 {
			return
		}
		last := records[len(records)-1]
		where := topicPartition{p.Topic, p.Partition}
		line.Partitions = append(line.Partitions, consumedPartitions{where, len(records), records[0].Offset, last.Offset})
		if offsets[p.Topic] == nil {
			offsets[p.Topic] = map[int32]kgo.EpochOffset{}
		}
		offsets[p.Topic][p.Partition] = kgo.EpochOffset{Epoch: last.LeaderEpoch, Offset: last.Offset + 1}
		if v.verbose {
			for _, r := range records {
				v.emit(recordEvent{now("record_data"), textOrNull(r.Key), textOrNull(r.Value), where, r.Offset})
			}
		}
	})
	v.emit(line)
	if v.autoCommit {
		v.client.MarkCommitOffsets(offsets)
		return nil
	}
	return v.commit(offsets)
}

func textOrNull(b []byte) *string {
	if b == nil {
		return nil
	}
	text := string(b)
	return &text
}

// commit commits offsets and prints the result. Only a fenced member has to stop.
func (v *verifiableConsumer) commit(offsets map[string]map[int32]kgo.EpochOffset) error {
	line := committedEvent{event: event{Name: "offsets_committed"}, Offsets: []committedOffset{}, Success: true}
	for _, topic := range slices.Sorted(maps.Keys(offsets)) {
		for _, id := range slices.Sorted(maps.Keys(offsets[topic])) {
			line.Offsets = append(line.Offsets, committedOffset{topicPartition{topic, id}, offsets[topic][id].Offset})
		}
	}
	var failed error
	v.client.CommitOffsetsSync(context.Background(), offsets, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		failed = commitError(resp, err)
	})
	if errors.Is(failed, kerr.FencedInstanceID) {
		return failed
	}
	if failed != nil {
		line.Error, line.Success = cli.ErrorDescription(failed), false
	}
	line.Timestamp = now("").Timestamp
	v.emit(line)
	return nil
}

// commitError returns the error of a commit or of any of its partitions.
func commitError(resp *kmsg.OffsetCommitResponse, err error) error {
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = errors.Join(err, cli.CheckResponse(p.ErrorCode, nil))
		}
	}
	return err
}

// fatalPollError returns a poll's error that no retry can fix: the group rejects this member, or a
// partition is not authorized or has no start offset.
func fatalPollError(fetches kgo.Fetches) error {
	for _, e := range fetches.Errors() {
		var group *kgo.ErrGroupSession
		var loss *kgo.ErrDataLoss
		var code *kerr.Error
		where := plan.Partition{Topic: e.Topic, ID: e.Partition}
		switch {
		case errors.As(e.Err, &group):
			if errors.As(e.Err, &code) && slices.Contains(fatalGroupErrors, code) {
				return group.Err
			}
		case errors.As(e.Err, &code):
			if !code.Retriable && e.Topic == "" {
				return e.Err
			}
			if !code.Retriable {
				return fmt.Errorf("%w: %v", code, where)
			}
		case e.Topic == "", errors.As(e.Err, &loss), kgo.IsRetryableBrokerErr(e.Err),
			errors.Is(e.Err, context.Canceled), errors.Is(e.Err, context.DeadlineExceeded):
		default:
			return fmt.Errorf("%v: %w", where, e.Err)
		}
	}
	return nil
}

// fatalGroupErrors are the errors after which rejoining cannot succeed.
var fatalGroupErrors = []*kerr.Error{kerr.GroupAuthorizationFailed, kerr.TopicAuthorizationFailed,
	kerr.FencedInstanceID, kerr.InvalidGroupID, kerr.InvalidSessionTimeout, kerr.InconsistentGroupProtocol,
	kerr.GroupMaxSizeReached, kerr.UnsupportedVersion, kerr.UnsupportedAssignor, kerr.UnreleasedInstanceID, kerr.GroupIDNotFound, kerr.InvalidRequest}
