package recover

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/kafka/connect"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/zkstate"
	"barnabas/zkstate/zkaccess"
	"barnabas/zkstate/zktest"
)

func TestZooKeeperIsWrittenOnlyFromAllReportsAndAfterConfirmation(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{})
	c.CreateTopic("orders", 2)
	c.Produce("orders", 0, 1)
	require.NoError(t, c.Servers().Stop(c.Context(), 1))
	config, report := configFile(t, c.Shell, filepath.Join(c.Servers().Dir(), "broker-1")), filepath.Join(t.TempDir(), "1.json")
	c.Must(command.WrongUsage, "recover scan --config", config)
	c.Must(command.WrongUsage, "recover scan --save", report)
	c.Must(command.Failed, "recover scan --config", config, "--save", filepath.Join(report, "absent"))
	assert.Contains(t, c.Must(0, "recover scan --config", config, "--save", report).Stdout, "has 4 replicas")
	var scanned scanDocument
	c.Must(0, "recover scan -o json --config", config, "--save", report).Decode(&scanned)
	metadata, err := os.ReadFile(filepath.Join(c.Servers().Dir(), "broker-1", "meta.properties"))
	require.NoError(t, err)
	assert.Contains(t, string(metadata), "cluster.id="+scanned.ClusterID+"\n")
	assert.Equal(t, []any{int32(1), 4, report}, []any{scanned.Broker, scanned.Replicas, scanned.File})

	empty := zktest.Embedded(t).Addr()
	_, read := open(t, empty)
	line := "recover zookeeper --zookeeper " + empty + " " + report
	for _, flags := range []string{" --yes", " --brokers 1", " --brokers 1 --yes --topic-id orders", " --brokers 1 --yes --leader orders=1",
		" --brokers 1,two --yes", " --brokers 1 --lost two --yes", " --brokers 1 --yes --leader orders:0=one"} {
		c.Must(command.WrongUsage, line+flags)
	}
	c.Must(command.Failed, line+" --brokers 1,2 --yes")
	assert.Contains(t, c.Must(command.Failed, line+" --brokers 1 --yes", report+".absent").Stderr, report+".absent")
	assert.Contains(t, c.Must(0, line+" --brokers 1 --dry-run --yes -o json").Stdout, `"dry_run": true`)
	assert.Contains(t, c.Must(command.Failed, line+" --brokers 1,2 --lost 2 --yes").Stderr, "--allow-empty")
	assert.Regexp(t, `orders .* 2 2 0 .*\(retention paused\).* --delete-config retention.ms.* Nothing was changed`, c.Must(0, line+" --brokers 1 --dry-run").Text())
	require.Empty(t, read("/brokers/topics/orders"))

	assert.Contains(t, c.Must(0, line+" --brokers 1,2 --lost 2 --allow-empty --yes").Stderr, "ZooKeeper is recovered")
	assert.Contains(t, read("/brokers/topics/orders/partitions/1/state"), `"isr":[1]`)
	assert.Contains(t, read("/config/topics/orders"), `"retention.ms":"-1"`)
}

func TestZooKeeperIsNotWrittenWhileABrokerRuns(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{})
	c.CreateTopic("orders", 1)
	require.NoError(t, c.Servers().Stop(c.Context(), 1))
	report := filepath.Join(t.TempDir(), "1.json")
	c.Must(0, "recover scan --config", configFile(t, c.Shell, filepath.Join(c.Servers().Dir(), "broker-1")), "--save", report)
	require.NoError(t, c.Servers().Restart(c.Context(), 1))

	c.Must(command.Failed, "recover zookeeper --brokers 1 --session-wait 0s --yes", report)
	const wait = 300 * time.Millisecond
	began := time.Now()
	c.Must(command.Failed, "recover zookeeper --brokers 1 --yes --session-wait", wait.String(), report)
	assert.GreaterOrEqual(t, time.Since(began), wait)
	assert.Empty(t, c.Overrides("orders"))
}

// openWithoutACLs are the configs of a broker whose resources are open once their ACLs are lost.
var openWithoutACLs = []string{"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true", "super.users=User:broker"}

// stopped returns a cluster whose broker has had the topic orders, and the broker's log directory.
func stopped(t *testing.T) (c *commandtest.Cluster, dir string) {
	t.Parallel()
	c = program.Start(t, commandtest.Config{})
	c.CreateTopic("orders", 1, "retention.ms=86400000")
	c.Produce("orders", 0, 1)
	require.NoError(t, c.Servers().Stop(c.Context(), 1))
	return c, filepath.Join(c.Servers().Dir(), "broker-1")
}

func scan(t *testing.T, c *commandtest.Cluster, dir string) (report string) {
	report = filepath.Join(t.TempDir(), "1.json")
	c.Must(0, "recover scan --config", configFile(t, c.Shell, t.TempDir(), openWithoutACLs...), "--override", "log.dirs="+dir, "--save", report)
	return report
}

func open(t *testing.T, address string) (zk *zkstate.Client, read func(path string) string) {
	zk, err := connect.OpenZooKeeper(address, zkaccess.Access{}, false, time.Minute, time.Minute)
	require.NoError(t, err)
	t.Cleanup(func() { zk.Close() })
	return zk, func(path string) string {
		r, _ := zk.One(t.Context(), zkstate.Get(path))
		return string(r.Data)
	}
}

func TestConfigsAndACLsAreKeptOnlyOnRequest(t *testing.T) {
	c, dir := stopped(t)
	line := "recover zookeeper --brokers 1 --yes " + scan(t, c, dir)
	_, read := open(t, c.ZooKeeper)
	const configs, acls = "/config/topics/orders", "/kafka-acl/Topic/*"

	assert.Contains(t, c.Must(command.Failed, line+" --leader orders:0=2").Stderr, "--leader names broker 2 for orders-0")
	assert.Contains(t, c.Must(command.Failed, line+" --topic-id orders=AAAAAAAAAAAAAAAAAAAABw").Stderr, "of --topic-id")
	c.Must(0, line+" --keep-configs --keep-acls")
	assert.Contains(t, read(configs), `"retention.ms":"86400000"`)
	assert.Empty(t, read(acls))

	c.Must(0, line+" --keep-configs")
	assert.Contains(t, read(configs), `"retention.ms":"86400000"`)
	assert.Contains(t, read(acls), "User:barnabas-recover")

	assert.Contains(t, c.Must(0, line).Stdout, "--config retention.ms=86400000")
	assert.Contains(t, read(configs), `"retention.ms":"-1"`)
}

func TestARecoveryThatFailsHalfwayKeepsBrokersOutUntilItIsRepeated(t *testing.T) {
	c, dir := stopped(t)
	for i := range 300 { // their znodes need more than one transaction
		require.NoError(t, os.Mkdir(filepath.Join(dir, fmt.Sprint("many-", i)), 0o755))
	}
	empty := zktest.Embedded(t).Addr()
	line := "recover zookeeper --brokers 1 --yes --zookeeper " + empty + " " + scan(t, c, dir)
	zk, read := open(t, empty)
	// The ACLs are written last, and an ephemeral znode can have no children.
	_, err := zk.One(c.Context(), zkstate.CreateEphemeral("/kafka-acl", nil))
	require.NoError(t, err)

	got := c.Must(command.Failed, line)
	assert.Contains(t, got.Stderr, "the recovery has not finished")
	assert.NotContains(t, got.Stderr, "ZooKeeper is recovered")
	require.NotEmpty(t, read("/brokers/topics/many"))
	_, err = zkstate.DecodeClusterID([]byte(read(zkstate.ClusterIDPath)))
	assert.Error(t, err)

	_, err = zk.One(c.Context(), zkstate.Delete("/kafka-acl", zkstate.AnyVersion))
	require.NoError(t, err)
	c.Must(0, line)
	_, err = zkstate.DecodeClusterID([]byte(read(zkstate.ClusterIDPath)))
	assert.NoError(t, err)
	assert.Contains(t, read("/brokers/topics/many/partitions/299/state"), `"isr":[1]`)
}

func TestZnodesThatMustBeSecureAreNotWrittenWithoutCredentials(t *testing.T) {
	c, dir := stopped(t)
	report := filepath.Join(t.TempDir(), "1.json")
	c.Must(0, "recover scan --config", configFile(t, c.Shell, dir, "zookeeper.set.acl=true"), "--save", report)
	_, read := open(t, c.ZooKeeper)

	assert.Contains(t, c.Must(command.Failed, "recover zookeeper --brokers 1 --yes", report).Stderr, "need their credentials")
	assert.Contains(t, read("/config/topics/orders"), `"retention.ms":"86400000"`)
}
