package barnabastest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	bt "barnabas/barnabastest"
	"barnabas/integration/lane"
)

func connect(t bt.TB, c *bt.Cluster, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.Addrs()...), kgo.ProducerLinger(0), kgo.FetchMaxWait(50*time.Millisecond),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))...)
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(client.Close)
	return client
}

func produce(t *testing.T, client *kgo.Client, topic string) error {
	return client.ProduceSync(lane.Patience(t), &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr()
}

func endOffset(t *testing.T, c *bt.Cluster, topic string) int64 {
	ends, err := kadm.NewClient(connect(t, c)).ListEndOffsets(lane.Patience(t), topic)
	require.NoError(t, err)
	require.NoError(t, ends.Error())
	return ends[topic][0].Offset
}

func TestNoRecordIsLostWhileBrokersCrashAndStopUnderLoad(t *testing.T) {
	t.Parallel()
	c := bt.Start(t, bt.WithBrokers(3), bt.WithTopic("orders", 1))
	client := connect(t, c, kgo.AlwaysRetryEOF()) // a crash can hit a new connection
	var written int64
	for _, end := range []func(int){c.CrashBroker, c.StopBroker} {
		for id := 1; id <= 3; id++ {
			c.MoveLeader("orders", 0, id)
			done := make(chan struct{})
			go func() {
				defer close(done)
				end(id)
				assert.NotContains(t, []int{-1, id}, c.Leader("orders", 0))
				c.RestartBroker(id)
			}()
			for busy := true; busy; written++ {
				assert.NoError(t, produce(t, client, "orders"))
				select {
				case <-done:
					busy = false
				case <-time.After(time.Millisecond):
				}
			}
		}
	}
	for _, change := range []func(int){c.CrashBroker, c.RestartBroker} {
		for id := 1; id <= 3; id++ {
			change(id)
		}
	}
	require.NoError(t, produce(t, client, "orders"))
	assert.Equal(t, written+1, endOffset(t, c, "orders"))
}

func TestACrashWritesNoShutdownFiles(t *testing.T) {
	t.Parallel()
	c := bt.Start(t, bt.WithTopic("orders", 1))
	client := connect(t, c)
	dirs, err := kadm.NewClient(client).DescribeBrokerLogDirs(lane.Patience(t), 1, nil)
	require.NoError(t, err)
	dir := dirs.Sorted()[0].Dir
	clean, snapshot := filepath.Join(dir, ".kafka_cleanshutdown"), filepath.Join(dir, "orders-0", "00000000000000000001.snapshot")
	require.NoError(t, produce(t, client, "orders"))

	c.CrashBroker(1)
	assert.NoFileExists(t, clean)
	assert.NoFileExists(t, snapshot)
	c.RestartBroker(1)
	c.RestartBroker(1)
	assert.EqualValues(t, 1, endOffset(t, c, "orders"))
	c.StopBroker(1)
	assert.FileExists(t, clean)
	assert.FileExists(t, snapshot)
}

func TestLeadersAndCoordinatorsMoveToAnyBroker(t *testing.T) {
	t.Parallel()
	c := bt.Start(t, bt.WithBrokers(4), bt.WithConfig("default.replication.factor=1", "min.insync.replicas=1"))
	c.CreateTopic("orders", 1, "retention.ms=-1")
	for id := 1; id <= 4; id++ {
		c.MoveLeader("orders", 0, id)
		c.MoveCoordinator("billing", id)
		client := connect(t, c)
		require.NoError(t, produce(t, client, "orders"))
		leader, _, err := client.PartitionLeader("orders", 0)
		require.NoError(t, err)
		assert.EqualValues(t, id, leader)
		assert.EqualValues(t, id, kadm.NewClient(client).FindGroupCoordinators(lane.Patience(t), "billing")["billing"].NodeID)
		assert.Equal(t, id, c.Coordinator("billing"))
	}
	c.StopBroker(4)
	assert.Equal(t, -1, c.Leader("orders", 0))
	c.RestartBroker(4)
	assert.EqualValues(t, 4, endOffset(t, c, "orders"))
}

func TestTLSUsersAndACLsApplyFromTheFirstRequest(t *testing.T) {
	t.Parallel()
	const password = `a "b\; ${c}`
	c := bt.Start(t, bt.WithBrokers(2), bt.WithTLS(), bt.WithUser("shop.eu-1", password), bt.WithACL("shop.eu-1", "topic:ord*", "Write"),
		bt.WithACL("*", "cluster", "All"), bt.WithTopic("orders", 1), bt.WithTopic("wages", 1))
	as := func(m sasl.Mechanism) *kgo.Client {
		return connect(t, c, kgo.DialTLSConfig(c.TLSConfig()), kgo.SASL(m))
	}
	login := scram.Auth{User: "shop.eu-1", Pass: password}
	for _, m := range []sasl.Mechanism{login.AsSha256Mechanism(), login.AsSha512Mechanism(), plain.Auth{User: login.User, Pass: password}.AsMechanism()} {
		assert.NoError(t, produce(t, as(m), "orders"), m.Name())
		assert.ErrorIs(t, produce(t, as(m), "wages"), kerr.TopicAuthorizationFailed, m.Name())
	}
	assert.ErrorIs(t, as(plain.Auth{User: login.User, Pass: "wrong"}.AsMechanism()).Ping(lane.Patience(t)), kerr.SaslAuthenticationFailed)
	pem, err := os.ReadFile(c.CAFile())
	require.NoError(t, err)
	assert.Contains(t, string(pem), "BEGIN CERTIFICATE")
}

// recorder is a TB whose failure does not fail the test.
type recorder struct {
	exampleT
	failure, output string
}

func (r *recorder) Failed() bool                    { return r.failure != "" }
func (r *recorder) Logf(format string, args ...any) { r.output += fmt.Sprintf(format, args...) }

func record(test func(bt.TB)) (r *recorder) {
	r = new(recorder)
	defer r.end()
	defer func() {
		if failure := recover(); failure != nil {
			r.failure = fmt.Sprint(failure)
		}
	}()
	test(r)
	return r
}

func TestLogsArePrintedOnlyAfterAFailure(t *testing.T) {
	t.Parallel()
	passed := record(func(t bt.TB) { bt.Start(t, bt.Option{}) })
	assert.Empty(t, passed.failure+passed.output)
	failed := record(func(t bt.TB) {
		c := bt.Start(t)
		c.CrashBroker(1)
		c.RestartBroker(1)
		c.CrashBroker(0)
	})
	assert.Equal(t, "barnabastest: there is no broker 0; the ids are 1 to 1", failed.failure)
	assert.Regexp(t, `(?m)^broker 1 .*Registered broker 1`, failed.output)
	assert.NotContains(t, failed.output, "level=error")
}

func TestABadOptionNamesItsCauseAndLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	for want, option := range map[string]bt.Option{
		"1 to 100 brokers, not 0":        bt.WithBrokers(0),
		"at least one partition":         bt.WithTopic("orders", 0),
		`cannot create topic "a b"`:      bt.WithTopic("a b", 1),
		"retension.ms":                   bt.WithTopic("orders", 1, "retension.ms=1"),
		"not of the form key=value":      bt.WithConfig("num.partitions", "3"),
		`unknown broker config "partit"`: bt.WithConfig("partit=3"),
		"num.partitions":                 bt.WithConfig("num.partitions=many"),
		"listeners cannot be overridden": bt.WithConfig("listeners=PLAINTEXT://127.0.0.1:0"),
		"needs a password":               bt.WithUser("shop", ""),
		"no WithUser does":               bt.WithACL("shop", "cluster", "All"),
		"ACLs need SASL users":           bt.WithACL("*", "cluster", "All"),
		"none of topic:NAME":             bt.WithACL("*", "orders", "Read"),
		"not an operation":               bt.WithACL("*", "group:g", "Write"),
	} {
		assert.Contains(t, record(func(t bt.TB) { bt.Start(t, option) }).failure, want)
	}
	assert.NoError(t, os.Remove(dir), "it is not empty")
}

func TestCloseEndsTheClusterAndKeepsItsLogs(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	r := record(func(owner bt.TB) {
		c := bt.Start(owner)
		c.Close()
		assert.NoError(t, os.Remove(dir), "it is not empty")
		c.Close()
		c.CreateTopic("orders", 1)
	})
	assert.Equal(t, "barnabastest: the cluster is closed", r.failure)
	assert.Contains(t, r.output, "Registered broker 1")
}
