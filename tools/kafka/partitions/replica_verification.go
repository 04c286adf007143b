package partitions

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
	"barnabas/tools/plan"
)

var replicaVerificationOptions = []options.Option{
	{Name: "broker-list", Arity: options.One, Value: "String: hostname:port,...,hostname:port",
		Doc: "Brokers to connect to, as host:port, separated by commas. Required."},
	{Name: "fetch-size", Arity: options.One, Value: "Integer: bytes", Doc: "Maximum bytes to fetch per partition and request. (default: 1048576)"},
	{Name: "help", Doc: "Print this text."},
	{Name: "max-wait-ms", Arity: options.One, Value: "Integer: ms", Doc: "Maximum wait of a fetch request, in milliseconds. (default: 1000)"},
	{Name: "report-interval-ms", Arity: options.One, Value: "Long: ms", Doc: "Milliseconds between reports. (default: 30000)"},
	{Name: "time", Arity: options.One, Value: "Long: timestamp/-1(latest)/-2(earliest)", Doc: "Where to begin. (default: -1)"},
	{Name: "topic-white-list", Arity: options.One, Value: "String: Java regex (String)", Doc: "Old name of --topics-include."},
	{Name: "topics-include", Arity: options.One, Value: "String: Java regex (String)", Doc: "A regular expression for the topics. (default: .*)"},
	{Name: "version", Doc: "Print the version."},
}

// ReplicaVerification is kafka-replica-verification: it reads what all replicas of partitions hold
// below the high watermark, and reports where they differ, until it is stopped.
func ReplicaVerification(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.tools.ReplicaVerificationTool$",
		Intro:   "Validate that all replicas for a set of topics have the same data.",
		Options: replicaVerificationOptions, Required: []string{"broker-list"}, OnParseError: cli.AsException,
		Stdout: stdout, Stderr: stderr}
	if cli.Compat39() {
		cmd.Class = "org.apache.kafka.tools.ReplicaVerificationTool"
	}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	v, err := newReplicaVerifier(cmd, set)
	if err != nil {
		return cmd.Uncaught(err)
	}
	defer v.client.Close()
	ctx, restore := cli.UntilStopped()
	defer restore()
	ctx, cancel := cli.WhileRead(ctx, stdout)
	defer cancel()
	if err := v.run(ctx); err != nil && !errors.Is(err, cli.ErrIncomplete) {
		return cmd.Uncaught(err)
	} else if err != nil {
		return 1
	}
	return cli.StopCode(ctx)
}

// replicaVerifier fetches the same range of each partition from all its replicas, in rounds.
type replicaVerifier struct {
	out        io.Writer
	client     *kgo.Client
	topics     *regexp.Regexp
	fetchSize  int32
	wait       time.Duration
	interval   time.Duration
	begin      int64
	partitions plan.Assignment          // which brokers have a replica
	offsets    map[plan.Partition]int64 // up to where they have been verified
}

func newReplicaVerifier(cmd cli.Command, set *options.Set) (*replicaVerifier, error) {
	v := &replicaVerifier{out: cmd.Stdout, partitions: plan.Assignment{}, offsets: map[plan.Partition]int64{}}
	var size, wait, interval int64
	for _, option := range []struct {
		name   string
		target *int64
		def    int64
	}{{"fetch-size", &size, 1 << 20}, {"max-wait-ms", &wait, 1000}, {"report-interval-ms", &interval, 30_000}, {"time", &v.begin, -1}} {
		var err error
		if *option.target, err = set.Int(option.name, option.def); err != nil {
			return nil, &cli.ArgumentError{Reason: err.Error()}
		}
	}
	const largest = 1 << 30
	v.fetchSize, v.wait, v.interval = int32(min(max(size, 1), largest)), time.Duration(wait)*time.Millisecond, time.Duration(interval)*time.Millisecond
	pattern := ".*"
	for _, option := range []string{"topic-white-list", "topics-include"} {
		text, err := set.Value(option)
		if err != nil {
			return nil, err
		}
		if text != "" {
			pattern = strings.ReplaceAll(strings.Trim(strings.TrimSpace(text), `"'`), ",", "|")
		}
	}
	var err error
	if v.topics, err = regexp.Compile("^(?:" + pattern + ")$"); err != nil {
		return nil, &cli.ArgumentError{Reason: pattern + " is an invalid regex."}
	}
	v.client, err = connect.Admin{Stderr: cmd.Stderr}.Connect(connect.Options{Servers: []string{"broker-list"}}, set)
	return v, err
}

func (v *replicaVerifier) printLine(format string, args ...any) {
	fmt.Fprintf(v.out, "%s: %s\n", time.Now().Format("2006-01-02 15:04:05,000"), fmt.Sprintf(format, args...))
}

func (v *replicaVerifier) run(ctx context.Context) error {
	if err := v.findPartitions(ctx); err != nil {
		return err
	}
	if cli.Compat39() {
		v.printLine("verification process is started")
	} else {
		v.printLine("verification process is started.")
	}
	reported := time.Now()
	for ctx.Err() == nil {
		began := time.Now()
		lag, complete, err := v.round(ctx)
		if err != nil {
			return err
		}
		if ctx.Err() == nil && time.Since(reported) > v.interval {
			v.printLine("max lag is %d for partition %v at offset %d among %d partitions", lag.records, lag.partition, lag.offset, len(v.partitions))
			reported = time.Now()
		}
		if !complete { // a broker is down: wait as long as a fetch would have
			rest := time.NewTimer(time.Until(began.Add(v.wait)))
			select {
			case <-ctx.Done():
			case <-rest.C:
			}
			rest.Stop()
		}
	}
	return nil
}

func (v *replicaVerifier) findPartitions(ctx context.Context) error {
	meta, err := connect.Metadata(ctx, v.client, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return err
	}
	var topics []string
	for _, t := range meta.Topics {
		if t.Topic == nil || t.ErrorCode != 0 || !v.topics.MatchString(*t.Topic) {
			continue
		}
		topics = append(topics, *t.Topic)
		for _, p := range t.Partitions {
			v.partitions[plan.Partition{Topic: *t.Topic, ID: p.Partition}] = p.Replicas
		}
	}
	if topics == nil {
		return errors.New("No topics found. --topics-include, if specified, is either filtering out all topics or there is no topic.")
	}
	adm := kadm.NewClient(v.client)
	var listed kadm.ListedOffsets
	switch v.begin {
	case -1:
		listed, err = adm.ListEndOffsets(ctx, topics...)
	case -2:
		listed, err = adm.ListStartOffsets(ctx, topics...)
	default:
		listed, err = adm.ListOffsetsAfterMilli(ctx, v.begin, topics...)
	}
	if err != nil {
		return err
	}
	for p := range v.partitions {
		o, ok := listed.Lookup(p.Topic, p.ID)
		if !ok || o.Err != nil {
			return errors.Join(fmt.Errorf("could not fetch the offset of partition %v", p), o.Err)
		}
		v.offsets[p] = o.Offset
	}
	return nil
}

// greatestLag is the partition that is furthest from being verified up to its high watermark.
type greatestLag struct {
	partition       plan.Partition
	records, offset int64
}

// round fetches and compares one range of each partition. complete reports that all brokers
// responded.
func (v *replicaVerifier) round(ctx context.Context) (lag greatestLag, complete bool, err error) {
	pieces, complete := v.fetchAll(ctx)
	lag.records = -1
	for _, p := range v.partitions.Partitions() {
		replicas := v.partitions[p]
		held := make([]replicaChunk, len(replicas))
		for i, id := range replicas {
			held[i] = pieces[cluster.Replica{Partition: p, Broker: id}]
			held[i].replica = id
		}
		next, differences, fatal := compareReplicas(p, v.offsets[p], held)
		for _, d := range differences {
			v.printLine("%s", d)
		}
		if fatal {
			return lag, complete, cli.ErrIncomplete
		}
		v.offsets[p] = next
		var watermark int64
		for _, h := range held {
			watermark = max(watermark, h.highWatermark)
		}
		if left := watermark - next; left > lag.records {
			lag = greatestLag{p, left, next}
		}
	}
	return lag, complete, nil
}

// fetchAll fetches from all brokers in parallel, starting at the verified offsets.
func (v *replicaVerifier) fetchAll(ctx context.Context) (pieces map[cluster.Replica]replicaChunk, complete bool) {
	byBroker := map[int32][]plan.Partition{}
	for _, p := range v.partitions.Partitions() {
		for _, id := range v.partitions[p] {
			byBroker[id] = append(byBroker[id], p)
		}
	}
	pieces, complete = map[cluster.Replica]replicaChunk{}, true
	var mu sync.Mutex
	var all sync.WaitGroup
	for id, partitions := range byBroker {
		all.Go(func() {
			resp, err := cluster.Fetch(ctx, v.client.Broker(int(id)).Request, v.fetchRequest(partitions))
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				complete = false
				return
			}
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					complete = complete && p.ErrorCode == 0
					pieces[cluster.Replica{Partition: plan.Partition{Topic: t.Topic, ID: p.Partition},
						Broker: id}] = replicaChunk{highWatermark: p.HighWatermark,
						logStart: p.LogStartOffset, batches: p.RecordBatches}
				}
			}
		})
	}
	all.Wait()
	return pieces, complete
}

// fetchRequest builds a debugging consumer's request, which may read from followers.
func (v *replicaVerifier) fetchRequest(partitions []plan.Partition) *kmsg.FetchRequest {
	const debugger = -2 // KIP-392: neither a replica nor a common consumer
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch = debugger, int32(v.wait.Milliseconds()), 1, 1<<31-1, -1
	at := map[string]int{}
	for _, p := range partitions {
		if _, known := at[p.Topic]; !known {
			at[p.Topic] = len(req.Topics)
			t := kmsg.NewFetchRequestTopic()
			t.Topic = p.Topic
			req.Topics = append(req.Topics, t)
		}
		r := kmsg.NewFetchRequestTopicPartition()
		r.Partition, r.FetchOffset, r.PartitionMaxBytes, r.CurrentLeaderEpoch, r.LastFetchedEpoch, r.LogStartOffset = p.ID,
			v.offsets[p], v.fetchSize, -1, -1, -1
		req.Topics[at[p.Topic]].Partitions = append(req.Topics[at[p.Topic]].Partitions, r)
	}
	return req
}
