package laterequests

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/lane"
)

// client runs one command and waits for its result:
//
//	open ID     starts anew, with ID as the topic, the transactional id and the group
//	init, begin, commit, abort
//	send VALUE  produces a record
//	offset N    commits an offset in the transaction
//	join        joins the group, and waits for its partition; "join consumer" uses that protocol
//	leave       leaves the group
//	store N     commits an offset outside a transaction, as a member if it has joined
type client func(command, arg string) error

func javaClient(t *testing.T, version, bootstrap string) client {
	return javaProgram(t, version, "testdata/Client.java", bootstrap)
}

func javaProgram(t *testing.T, version, source, bootstrap string) client {
	return subprocessClient(t, lane.Java(t), "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-Djava.io.tmpdir="+t.TempDir(),
		"-cp", lane.KafkaJars(t, version)+"/*", source, bootstrap)
}

func librdkafka(t *testing.T, bootstrap string) client {
	env := os.Getenv("BARNABAS_PYTHON")
	lane.Need(t, env != "", "a Python environment with confluent-kafka in BARNABAS_PYTHON")
	return subprocessClient(t, filepath.Join(env, "bin", "python"), "testdata/client.py", bootstrap)
}

// subprocessClient is a client that reads commands as lines, and writes "result ok" or "result
// ERROR" for each.
func subprocessClient(t *testing.T, program string, args ...string) client {
	cmd := exec.Command(program, args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	lane.Bind(cmd)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("end of stderr:\n%s", stderr.Bytes()[max(0, stderr.Len()-3000):])
		}
	})
	lines := bufio.NewScanner(out)
	return func(command, arg string) error {
		fmt.Fprintln(in, command, arg)
		for lines.Scan() {
			if result, found := strings.CutPrefix(lines.Text(), "result "); result == "ok" {
				return nil
			} else if found {
				return errors.New(result)
			}
		}
		return errors.New("the client has exited")
	}
}

func franzClient(t *testing.T, bootstrap string) client {
	var cl, member *kgo.Client
	var id string
	shut := func() {
		if member != nil {
			member.Close()
		}
		if cl != nil {
			cl.Close()
		}
		cl, member = nil, nil
	}
	t.Cleanup(shut)
	return func(command, arg string) (err error) {
		ctx := lane.Patience(t)
		n, _ := strconv.ParseInt(arg, 10, 64)
		switch command {
		case "open":
			shut()
			id = arg
			opts := []kgo.Opt{kgo.SeedBrokers(bootstrap), kgo.TransactionalID(id), kgo.TransactionTimeout(10 * time.Minute), kgo.MetadataMinAge(50 * time.Millisecond)}
			if !strings.HasPrefix(id, "refused") {
				// the proxy may cut a connection at its first request
				opts = append(opts, kgo.AlwaysRetryEOF())
			}
			cl, err = kgo.NewClient(opts...)
		case "init":
			_, _, err = cl.ProducerID(ctx)
		case "begin":
			err = cl.BeginTransaction()
		case "send":
			err = cl.ProduceSync(ctx, &kgo.Record{Topic: id, Value: []byte(arg)}).FirstErr()
		case "commit", "abort":
			err = cl.EndTransaction(ctx, command == "commit")
		case "offset":
			err = franzTxnOffset(ctx, cl, id, n)
		case "join":
			member, err = franzJoin(ctx, bootstrap, id, arg == "consumer")
		case "leave":
			err = member.LeaveGroupContext(ctx)
		case "store":
			if member != nil {
				return franzMemberCommit(ctx, member, id, n)
			}
			err = franzAlterOffset(ctx, cl, id, n)
		}
		return err
	}
}

func franzJoin(ctx context.Context, bootstrap, id string, consumerProtocol bool) (*kgo.Client, error) {
	joined, assigned := context.WithCancel(ctx)
	defer assigned()
	opts := []kgo.Opt{kgo.SeedBrokers(bootstrap), kgo.ConsumerGroup(id), kgo.ConsumeTopics(id), kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			if len(partitions) > 0 {
				assigned()
			}
		})}
	if consumerProtocol {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	if !strings.HasPrefix(id, "refused") {
		opts = append(opts, kgo.AlwaysRetryEOF()) // the proxy may cut a connection at its first request
	}
	member, err := kgo.NewClient(opts...)
	if err != nil {
		return nil, err
	}
	<-joined.Done()
	return member, ctx.Err()
}

func franzMemberCommit(ctx context.Context, member *kgo.Client, id string, offset int64) (failure error) {
	offsets := map[string]map[int32]kgo.EpochOffset{id: {0: {Epoch: -1, Offset: offset}}}
	member.CommitOffsetsSync(ctx, offsets, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		if failure = err; err == nil {
			failure = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
	})
	return failure
}

func franzAlterOffset(ctx context.Context, cl *kgo.Client, id string, offset int64) error {
	var offsets kadm.Offsets
	offsets.AddOffset(id, 0, offset, -1)
	return kadm.NewClient(cl).CommitAllOffsets(ctx, id, offsets)
}

// franzTxnOffset sends the two requests itself, since franz-go does so only for a group member. The
// client still routes and retries them.
func franzTxnOffset(ctx context.Context, cl *kgo.Client, id string, offset int64) error {
	producerID, epoch, err := cl.ProducerID(ctx)
	if err != nil {
		return err
	}
	added, err := (&kmsg.AddOffsetsToTxnRequest{TransactionalID: id, ProducerID: producerID, ProducerEpoch: epoch, Group: id}).RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	committed, err := (&kmsg.TxnOffsetCommitRequest{TransactionalID: id, ProducerID: producerID, ProducerEpoch: epoch, Group: id, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: id, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}},
	}).RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return errors.Join(kerr.ErrorForCode(added.ErrorCode), kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode))
}

func saramaClient(t *testing.T, bootstrap string) client {
	var cl sarama.Client
	var producer sarama.SyncProducer
	var member *saramaMember
	var id string
	shut := func() {
		if member != nil {
			member.group.Close()
		}
		if producer != nil {
			producer.Close()
		}
		if cl != nil {
			cl.Close()
		}
		cl, producer, member = nil, nil, nil
	}
	t.Cleanup(shut)
	return func(command, arg string) (err error) {
		n, _ := strconv.ParseInt(arg, 10, 64)
		switch command {
		case "open":
			shut()
			id = arg
			cl, err = sarama.NewClient([]string{bootstrap}, saramaConfig(id))
		case "init":
			producer, err = sarama.NewSyncProducerFromClient(cl)
		case "begin":
			err = producer.BeginTxn()
		case "send":
			_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: id, Value: sarama.StringEncoder(arg)})
		case "commit":
			err = producer.CommitTxn()
		case "abort":
			err = producer.AbortTxn()
		case "offset":
			err = producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{id: {{Offset: n, LeaderEpoch: -1}}}, id)
		case "join":
			member, err = saramaJoin(t.Context(), cl, id)
		case "leave":
			err = member.group.Close()
		case "store":
			if member == nil {
				return saramaCommitOffset(cl, id, n)
			}
			member.commit(id, n)
		}
		return err
	}
}

// saramaMember is a group member that keeps its first session.
type saramaMember struct {
	group   sarama.ConsumerGroup
	session sarama.ConsumerGroupSession
	joined  chan error
}

func saramaJoin(ctx context.Context, cl sarama.Client, id string) (*saramaMember, error) {
	group, err := sarama.NewConsumerGroupFromClient(id, cl)
	if err != nil {
		return nil, err
	}
	m := &saramaMember{group: group, joined: make(chan error, 2)}
	go func() { m.joined <- fmt.Errorf("the session has ended: %v", group.Consume(ctx, []string{id}, m)) }()
	return m, <-m.joined
}

func (*saramaMember) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*saramaMember) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m *saramaMember) ConsumeClaim(session sarama.ConsumerGroupSession, _ sarama.ConsumerGroupClaim) error {
	m.session = session
	m.joined <- nil
	<-session.Context().Done()
	return nil
}

// commit calls Commit twice, as saramaCommitOffset does.
func (m *saramaMember) commit(topic string, offset int64) {
	m.session.MarkOffset(topic, 0, offset, "")
	m.session.ResetOffset(topic, 0, offset, "")
	m.session.Commit()
	m.session.Commit()
}

func saramaConfig(id string) *sarama.Config {
	c := sarama.NewConfig()
	c.Version, c.Net.MaxOpenRequests = sarama.V3_6_0_0, 1
	c.Producer.Idempotent, c.Producer.RequiredAcks, c.Producer.Return.Successes = true, sarama.WaitForAll, true
	c.Producer.Transaction.ID, c.Producer.Transaction.Timeout = id, 10*time.Minute
	c.Producer.Transaction.Retry.Max = 3000 // CONCURRENT_TRANSACTIONS lasts long on a busy machine
	c.Consumer.Offsets.AutoCommit.Enable = false
	return c
}

// saramaCommitOffset commits an offset outside a transaction. It calls Commit twice, because sarama
// retries a failed commit only as part of the next one.
func saramaCommitOffset(cl sarama.Client, id string, offset int64) error {
	offsets, err := sarama.NewOffsetManagerFromClient(id, cl)
	if err != nil {
		return err
	}
	defer offsets.Close()
	partition, err := offsets.ManagePartition(id, 0)
	if err != nil {
		return err
	}
	partition.MarkOffset(offset, "")
	partition.ResetOffset(offset, "")
	offsets.Commit()
	offsets.Commit()
	return nil
}
