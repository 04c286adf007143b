package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions      = 3
	recordsPerRound = 6
	keys            = 60
	padding         = 1500 // bytes, so that batches cross the boundaries of pages
	group           = "g"
)

func connect(servers []string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(servers...), kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(500*time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.AlwaysRetryEOF())...)
}

func create(ctx context.Context, servers []string) error {
	client, err := connect(servers)
	if err != nil {
		return err
	}
	defer client.Close()
	small := new("50000")
	for _, topic := range []struct {
		name     string
		replicas int16
		configs  map[string]*string
	}{
		{name: "plain", replicas: 3},
		{name: "transactions", replicas: 3},
		{name: "single", replicas: 1, configs: map[string]*string{"segment.bytes": small, "min.insync.replicas": new("1")}},
		{name: "lone", replicas: 3, configs: map[string]*string{"segment.bytes": small, "min.insync.replicas": new("1")}},
		{name: "rolling", replicas: 3, configs: map[string]*string{"segment.bytes": small}},
		{name: "compact", replicas: 3, configs: map[string]*string{
			"segment.bytes": small, "cleanup.policy": new("compact"), "min.cleanable.dirty.ratio": new("0.01"),
		}},
	} {
		_, err := kadm.NewClient(client).CreateTopic(ctx, partitions, topic.replicas, topic.configs, topic.name)
		if err != nil {
			return fmt.Errorf("%s: %w", topic.name, err)
		}
	}
	return nil
}

// write runs the workloads beside each other, until one fails.
func write(ctx context.Context, servers, workloads []string) error {
	failed := make(chan error, len(workloads))
	for _, name := range workloads {
		go func() { failed <- fmt.Errorf("%s: %w", name, repeat(ctx, servers, name)) }()
	}
	return <-failed
}

// repeat runs a workload. One without a case of its own writes to the topic of its name.
func repeat(ctx context.Context, servers []string, workload string) error {
	var options []kgo.Opt
	if workload == "transactions" {
		options = []kgo.Opt{kgo.TransactionalID("t"), kgo.TransactionTimeout(10 * time.Second)}
	}
	client, err := connect(servers, options...)
	if err != nil {
		return err
	}
	defer client.Close()
	for round := 1; ; round++ {
		var acknowledged string
		pause := 100 * time.Millisecond
		switch workload {
		case "transactions":
			acknowledged, err = transact(ctx, client, workload, round)
		case "commits":
			acknowledged, err = commit(ctx, client, round)
		case "new-topics":
			acknowledged, err = sendToNewTopic(ctx, client, round)
			pause = 2 * time.Second
		default:
			acknowledged, err = send(ctx, client, workload, "sent", round)
		}
		if err != nil {
			return err
		}
		fmt.Print(acknowledged)
		time.Sleep(pause)
	}
}

func recordLine(r *kgo.Record) string {
	return fmt.Sprintf("record %s %d %d %s %s\n", r.Topic, r.Partition, r.Offset, r.Key, strings.TrimRight(string(r.Value), "."))
}

func commitLine(offset int64) string { return fmt.Sprintln("commit", offset) }

func send(ctx context.Context, client *kgo.Client, topic, label string, round int) (lines string, err error) {
	var records []*kgo.Record
	for i := range recordsPerRound {
		records = append(records, &kgo.Record{
			Topic: topic, Partition: int32(i % partitions),
			Key:   fmt.Append(nil, (round*recordsPerRound+i)%keys),
			Value: fmt.Appendf(nil, "%s-%d-%d%s", label, round, i, strings.Repeat(".", padding)),
		})
	}
	err = client.ProduceSync(ctx, records...).FirstErr()
	if err != nil {
		return "", err
	}
	for _, r := range records {
		lines += recordLine(r)
	}
	return lines, nil
}

// transact aborts every third transaction.
func transact(ctx context.Context, client *kgo.Client, topic string, round int) (string, error) {
	if err := client.BeginTransaction(); err != nil {
		return "", err
	}
	if round%3 == 0 {
		if _, err := send(ctx, client, topic, "aborted", round); err != nil {
			return "", err
		}
		return "", client.EndTransaction(ctx, kgo.TryAbort)
	}
	lines, err := send(ctx, client, topic, "committed", round)
	if err != nil {
		return "", err
	}
	return lines, client.EndTransaction(ctx, kgo.TryCommit)
}

func commit(ctx context.Context, client *kgo.Client, round int) (string, error) {
	var offsets kadm.Offsets
	offsets.AddOffset("plain", 0, int64(round), -1)
	return commitLine(int64(round)), kadm.NewClient(client).CommitAllOffsets(ctx, group, offsets)
}

func sendToNewTopic(ctx context.Context, client *kgo.Client, round int) (string, error) {
	topic := fmt.Sprint("new", round)
	if _, err := kadm.NewClient(client).CreateTopic(ctx, partitions, 3, nil, topic); err != nil {
		return "", err
	}
	return send(ctx, client, topic, "sent", round)
}
