package limits

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/extension"
	"barnabas/zkstate/zktest"
)

// In these tests an application leaks while an ordinary client works. doctor must name the application
// before the limit, and the remedy of docs/troubleshooting.md must end the leak's effect.

const (
	leakPartitions = 100
	// A container of 512 MiB has this much above its soft limit, for the binary's pages.
	aboveSoftLimitMiB = 52
)

// leakLimitMiB returns the broker's soft memory limit. With BARNABAS_ALL=1 it is that of a container of
// 512 MiB.
func leakLimitMiB() int64 {
	if lane.All() {
		return 460
	}
	return 64
}

// leakLab is a broker under a memory limit, with an ordinary client.
type leakLab struct {
	t      *testing.T
	broker *cluster.Broker
	admin  *kgo.Client
	served atomic.Int64 // records that the ordinary client has produced and consumed
}

func startLeakLab(t *testing.T, configs map[string]string) *leakLab {
	limited := func(t testing.TB, properties string) *exec.Cmd {
		cmd := cluster.Barnabas(t, properties)
		cmd.Env = append(os.Environ(), fmt.Sprintf("GOMEMLIMIT=%dMiB", leakLimitMiB()))
		return cmd
	}
	configs["offsets.topic.num.partitions"], configs["transaction.state.log.num.partitions"] = "4", "4"
	configs["transaction.state.log.replication.factor"], configs["transaction.state.log.min.isr"] = "1", "1"
	configs["group.initial.rebalance.delay.ms"] = "0"
	configs["barnabas.flush.policy"] = "kafka" // each leaked producer would otherwise sync leakPartitions logs
	c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{limited}, configs)
	l := &leakLab{t: t, broker: c.Brokers[0], admin: newClient(t, c.Brokers[0])}
	cluster.CreateTopic(t, l.admin, "orders", 1, 1)
	cluster.CreateTopic(t, l.admin, "events", leakPartitions, 1)
	c.WaitWhole(t, "events", leakPartitions, 1)
	l.startOrdinaryClient()
	l.awaitServed()
	return l
}

// startOrdinaryClient produces and consumes one record after another until the test ends.
func (l *leakLab) startOrdinaryClient() {
	client := newClient(l.t, l.broker, kgo.ClientID("shop"), kgo.DefaultProduceTopic("orders"), kgo.AlwaysRetryEOF(),
		kgo.ConsumerGroup("shop"), kgo.ConsumeTopics("orders"), kgo.AutoCommitInterval(time.Second))
	ctx := l.t.Context()
	var running sync.WaitGroup
	running.Go(func() {
		for pace := time.Tick(4 * poll); ctx.Err() == nil; <-pace {
			err := client.ProduceSync(ctx, kgo.StringRecord("order")).FirstErr()
			if err == nil {
				fetches := client.PollFetches(ctx)
				l.served.Add(int64(fetches.NumRecords()))
			}
			assert.True(l.t, err == nil || ctx.Err() != nil, "the ordinary client: %v", err)
		}
	})
	l.t.Cleanup(running.Wait)
}

func (l *leakLab) awaitServed() {
	before := l.served.Load()
	cluster.Eventually(l.t, waitTimeout, func() bool { return l.served.Load() > before+1 }, "the ordinary client is served")
}

// awaitState waits until the broker's report meets a condition, and returns that report.
func (l *leakLab) awaitState(what string, met func(*extension.ClientState) bool) *extension.ClientState {
	l.t.Helper()
	var state *extension.ClientState
	cluster.Eventually(l.t, 3*waitTimeout, func() error {
		view, _, err := extension.LivenessSubject.Call(l.t.Context(), l.admin.Broker(l.broker.ID), extension.LogDirsQuery{Liveness: true})
		if err != nil {
			return err
		}
		state = view.ClientState
		if len(state.Kinds) == 0 || !met(state) {
			time.Sleep(4 * poll)
			return fmt.Errorf("%s: the broker reports %+v", what, *state)
		}
		return nil
	})
	return state
}

// shell runs a command line, as doctor prints it or the manual shows it.
func (l *leakLab) shell(line string) string {
	l.t.Helper()
	bin := l.t.TempDir()
	require.NoError(l.t, os.Symlink(cluster.Binary(l.t), filepath.Join(bin, "barnabas")))
	cmd := exec.CommandContext(l.t.Context(), "sh", "-c", line)
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(l.t, err, "%s\n%s%s", line, stderr.String(), out[:min(len(out), 4000)])
	return string(out)
}

type limitFinding struct {
	Rule, Severity, Summary, Advice string
	Commands                        []string
}

// findings returns the findings about limits of doctor or health. The command must exit with 0.
func (l *leakLab) findings(command string) (found []limitFinding) {
	l.t.Helper()
	var document struct{ Findings []limitFinding }
	require.NoError(l.t, json.Unmarshal([]byte(l.shell("barnabas "+command+" -o json --timeout 3m --bootstrap-server "+l.broker.Addr)), &document))
	for _, f := range document.Findings {
		if f.Rule == "broker_near_limit" {
			found = append(found, f)
		}
	}
	return found
}

// leak runs an application that creates a new client for each step, until stop is called. A step leaves
// about stepBytes in the broker. The steps are paced so that a fast machine takes a minute to reach the
// limit, and end before it is reached.
func (l *leakLab) leak(clientID string, stepBytes int64, step func(ctx context.Context, client *kgo.Client, n int) error) (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	steps := (leakLimitMiB() << 20) / stepBytes
	var running sync.WaitGroup
	running.Go(func() {
		pace := time.Tick(time.Minute / time.Duration(steps))
		for n := 1; int64(n) <= steps*8/10 && ctx.Err() == nil; n++ {
			client, err := kgo.NewClient(kgo.SeedBrokers(l.broker.Addr), kgo.ClientID(fmt.Sprintf(clientID, n)))
			if !assert.NoError(l.t, err) {
				return
			}
			err = step(ctx, client, n)
			client.Close()
			if !assert.True(l.t, err == nil || ctx.Err() != nil, "the leaking client: %v", err) {
				return
			}
			<-pace
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	l.t.Cleanup(stop)
	return stop
}

// awaitWarning waits until the broker warns of its memory, and returns doctor's finding.
func (l *leakLab) awaitWarning(kind extension.StateKind, client string) limitFinding {
	l.t.Helper()
	state := l.awaitState("a warning", func(s *extension.ClientState) bool { return s.Memory.Level.Warns() })
	assert.Less(l.t, state.Memory.Live, state.Memory.Limit*9/10)
	found := l.findings("doctor")
	require.Len(l.t, found, 1)
	l.t.Log(found[0].Summary)
	assert.Equal(l.t, "warning", found[0].Severity)
	assert.Contains(l.t, found[0].Summary, kind.Noun())
	assert.Regexp(l.t, regexp.QuoteMeta("client "+client+" (User:ANONYMOUS at 127.0.0.1), ")+`\d+ per `, found[0].Summary)
	l.awaitServed()
	l.checkPeak()
	return found[0]
}

// checkPeak checks that the broker would have stayed within its container.
func (l *leakLab) checkPeak() {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", l.broker.PID()))
	require.NoError(l.t, err)
	kib, err := strconv.ParseInt(string(regexp.MustCompile(`VmHWM:\s+(\d+)`).FindSubmatch(status)[1]), 10, 64)
	require.NoError(l.t, err)
	l.t.Logf("peak resident memory: %d MiB", kib>>10)
	assert.Less(l.t, kib>>10, leakLimitMiB()+aboveSoftLimitMiB)
}

// awaitCured waits until the leaked state has left the broker's memory.
func (l *leakLab) awaitCured(kind extension.StateKind) {
	l.t.Helper()
	l.awaitState("the remedy's effect", func(s *extension.ClientState) bool {
		return s.Amount(kind).Bytes < s.Memory.Limit/20 && s.Memory.Level == ""
	})
	assert.Empty(l.t, l.findings("doctor"))
	l.awaitServed()
	l.checkPeak()
}

// inParallel calls do for 0 to n-1, on a few goroutines.
func inParallel(n int, do func(i int) error) error {
	errs := make([]error, 16)
	var all sync.WaitGroup
	for worker := range errs {
		all.Go(func() {
			for i := worker; i < n && errs[worker] == nil; i += len(errs) {
				errs[worker] = do(i)
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// firstBatch returns a producer's first batch.
func firstBatch(producerID int64) []byte {
	const lengthAt, crcAt, crcFrom = 8, 17, 21
	record := kmsg.Record{Value: []byte("x")}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	written := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{Magic: 2, FirstTimestamp: written, MaxTimestamp: written, ProducerID: producerID, NumRecords: 1, Records: record.AppendTo(nil)}
	raw := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[lengthAt:], uint32(len(raw)-lengthAt-4))
	binary.BigEndian.PutUint32(raw[crcAt:], crc32.Checksum(raw[crcFrom:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

// produceOnce gets a producer id, and writes one record to each partition with it.
func produceOnce(ctx context.Context, broker kmsg.Requestor) error {
	id, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	topic, batch := kmsg.ProduceRequestTopic{Topic: "events"}, firstBatch(id.ProducerID)
	for p := range int32(leakPartitions) {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	req := kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{topic}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	return errors.Join(kerr.ErrorForCode(id.ErrorCode), kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

func TestALeakOfProducerIDsIsNamedAndCured(t *testing.T) {
	t.Parallel()
	const producersPerStep, idBytes = 50, 70
	l := startLeakLab(t, map[string]string{"producer.id.expiration.check.interval.ms": "1000"})
	stop := l.leak("producer-%d", producersPerStep*leakPartitions*idBytes, func(ctx context.Context, client *kgo.Client, _ int) error {
		return inParallel(producersPerStep, func(int) error { return produceOnce(ctx, client.SeedBrokers()[0]) })
	})
	f := l.awaitWarning(extension.ProducerIDs, "producer-*")
	stop()
	require.Len(t, f.Commands, 1)
	l.shell(f.Commands[0])
	// A second stands for the advised expiration, which this test cannot wait for.
	command, _, found := strings.Cut(f.Commands[0], "producer.id.expiration.ms=")
	require.True(t, found, f.Commands[0])
	l.shell(command + "producer.id.expiration.ms=1000")
	l.awaitCured(extension.ProducerIDs)
}

func initTransactions(ctx context.Context, via kmsg.Requestor, id string) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, 60_000
	resp, err := req.RequestWith(ctx, via)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func TestALeakOfTransactionalIDsIsNamedAndCured(t *testing.T) {
	t.Parallel()
	const idsPerStep, idBytes = 1000, 420
	l := startLeakLab(t, map[string]string{})
	cluster.Eventually(t, waitTimeout, func() error {
		return inParallel(100, func(i int) error { return initTransactions(t.Context(), l.admin, fmt.Sprint("shop-", i)) })
	}, "all partitions of the coordinator are loaded")
	// Long ids fill the memory with fewer requests.
	prefix := "payment-" + strings.Repeat("x", 200)
	stop := l.leak("producer-payment-%d", idsPerStep*idBytes, func(ctx context.Context, client *kgo.Client, n int) error {
		return inParallel(idsPerStep, func(i int) error {
			return initTransactions(ctx, client.SeedBrokers()[0], fmt.Sprintf("%s-%d-%d", prefix, n, i))
		})
	})
	f := l.awaitWarning(extension.TransactionalIDs, "producer-payment-*")
	stop()
	assert.Contains(t, f.Advice, "transactional.id.expiration.ms")
	l.broker.Stop(t)
	l.broker.Set("transactional.id.expiration.ms", "1000")
	l.broker.Set("transaction.remove.expired.transaction.cleanup.interval.ms", "1000")
	l.broker.Start(t)
	l.broker.WaitReady(t)
	// A coordinator that is still loading counts no ids. The filter is needed because a list of all ids
	// takes over half as much memory again as the ids; see docs/sizing.md.
	l.awaitNoTransactions("Ongoing")
	l.awaitCured(extension.TransactionalIDs)
	l.awaitNoTransactions()
}

// awaitNoTransactions waits until the coordinator has loaded its ids, and has none in these states, or
// none at all.
func (l *leakLab) awaitNoTransactions(states ...string) {
	l.t.Helper()
	req := kmsg.NewPtrListTransactionsRequest()
	req.StateFilters = states
	cluster.Eventually(l.t, waitTimeout, func() error {
		resp, err := req.RequestWith(l.t.Context(), l.admin.Broker(l.broker.ID))
		if err == nil && (resp.ErrorCode != 0 || len(resp.TransactionStates) > 0) {
			time.Sleep(time.Second)
			return fmt.Errorf("error code %d, and %d transactional ids", resp.ErrorCode, len(resp.TransactionStates))
		}
		return err
	})
}

func TestALeakOfGroupsIsNamedAndCured(t *testing.T) {
	t.Parallel()
	const groupsPerStep, groupBytes = 500, 950
	l := startLeakLab(t, map[string]string{})
	stop := l.leak("consumer-job-%d-%[1]d", groupsPerStep*groupBytes, func(ctx context.Context, client *kgo.Client, n int) error {
		return inParallel(groupsPerStep, func(i int) error {
			req := kmsg.NewPtrOffsetCommitRequest()
			req.Group = fmt.Sprint("job-", n*groupsPerStep+i)
			req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "events", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}}
			resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		})
	})
	f := l.awaitWarning(extension.Groups, "consumer-job-*-*")
	stop()
	require.Len(t, f.Commands, 1)
	l.shell(f.Commands[0] + " --yes --timeout 3m")
	l.awaitCured(extension.Groups)
	assert.Contains(t, l.shell("barnabas group list --bootstrap-server "+l.broker.Addr), "shop")
}

func TestALeakOfConnectionsIsNamedAndCured(t *testing.T) {
	t.Parallel()
	const limit, address = 400, "127.0.0.77"
	l := startLeakLab(t, map[string]string{"max.connections": strconv.Itoa(limit)})
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	var leaked []*kgo.Client
	leakOne := func() error {
		client := newClient(t, l.broker, kgo.ClientID(fmt.Sprint("uploader-", len(leaked))), kgo.Dialer(dialer.DialContext),
			kgo.ConnIdleTimeout(15*time.Minute), kgo.RequestRetries(0), kgo.DisableClientMetrics())
		leaked = append(leaked, client)
		_, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), client.SeedBrokers()[0])
		return err
	}
	for range limit * 9 / 10 {
		require.NoError(t, leakOne())
	}
	l.awaitState("a warning", func(s *extension.ClientState) bool { return s.Connections.Level.Warns() })
	assert.Len(t, l.findings("health"), 1)
	found := l.findings("doctor")
	require.Len(t, found, 1)
	t.Log(found[0].Summary)
	assert.Contains(t, found[0].Summary, "360 connections belong to client uploader-* (User:ANONYMOUS at "+address+")")
	require.Len(t, found[0].Commands, 1)
	l.shell(found[0].Commands[0])
	l.awaitState("the override", func(s *extension.ClientState) bool { return s.IPOverrides != "" })
	cluster.Eventually(t, waitTimeout, func() bool { return leakOne() != nil }, "the address is refused")
	l.awaitServed()

	// The application is restarted, and still leaks.
	for _, client := range leaked {
		client.Close()
	}
	l.awaitState("the closed connections", func(s *extension.ClientState) bool { return s.Connections.Open < limit/10 })
	accepted := 0
	for range limit {
		if leakOne() == nil {
			accepted++
		}
	}
	assert.True(t, accepted > 0 && accepted <= limit/10, "%d connections were accepted", accepted)
	assert.Empty(t, l.findings("doctor"))
	l.awaitServed()
}

func TestMembersSessionsAndSilentConnectionsAreTracedToTheirClient(t *testing.T) {
	t.Parallel()
	const groups, members, limit = 110, 120, 300
	l := startLeakLab(t, map[string]string{"max.connections": strconv.Itoa(limit)})
	broker := newClient(t, l.broker, kgo.ClientID("reader"), kgo.MaxVersions(kversion.V2_1_0())).SeedBrokers()[0]
	for i := range members {
		// The last members are the second of their group, which they do not create.
		join := kmsg.JoinGroupRequest{Group: fmt.Sprint("report-", i%groups), SessionTimeoutMillis: 1_800_000, RebalanceTimeoutMillis: 1,
			ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "one"}}}
		cluster.Eventually(t, waitTimeout, func() error {
			resp, err := join.RequestWith(t.Context(), broker)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		fetch := kmsg.NewPtrFetchRequest()
		fetch.SessionEpoch = 0
		fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "events", Partitions: []kmsg.FetchRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}
		_, err := fetch.RequestWith(t.Context(), broker)
		require.NoError(t, err)
	}
	state := l.awaitState("a measurement", func(*extension.ClientState) bool { return true })
	for kind, count := range map[extension.StateKind]int64{extension.Groups: groups, extension.Members: members, extension.Sessions: members} {
		creator := state.Amount(kind).Creator
		require.NotNil(t, creator, kind)
		assert.Equal(t, "reader", creator.ID, kind)
		assert.Equal(t, count, creator.Count, kind)
	}
	assert.Equal(t, "report-", state.Amount(extension.Groups).Creator.Prefix)
	assert.Empty(t, l.findings("doctor"), "all this is far from a limit")

	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP("127.0.0.78")}}
	for range limit * 9 / 10 {
		conn, err := dialer.DialContext(t.Context(), "tcp", l.broker.Addr)
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
	}
	awaitLogged(t, l.broker, "belong to a client that has sent no client id (User:ANONYMOUS at 127.0.0.78)", 1)
}
