package compat

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/broker/tiering/tier"
	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// These are version 1 of the formats that 1.1.0 has added. Every later release must read them.
const (
	pinnedCluster = "MkU3OEVBNTcwNTJENDM2Qg"
	stampV1       = `{"version":1,"cluster":"MkU3OEVBNTcwNTJENDM2Qg","broker":1,"count":412,"crc":1385958257}`
	lossesV1      = `{"version":1,"elections":[{"partition":1,"time":1796000000000,"cause":"timed","leader":2,"leader_epoch":7,"end":20,"committed":25,"absent":[3]}]}`
	recoveringV1  = "barnabas recover has not finished; run it again for cluster "
	reportV1      = `{"kind":"barnabas recover scan","version":1,"broker":1,"cluster_id":"MkU3OEVBNTcwNTJENDM2Qg","scanned_ms":1796000000000,"generation":3,"stamp":412,"producer_id":7,"coordinator_epoch":2,"configs":{"secure_znodes":false,"authorizer":false,"allow_everyone":false,"super_users":false,"compacts":false,"generated_from":1001,"internal_topics":{"__remote_log_metadata":{"partitions":1,"configs":{"retention.ms":"-1"}}}},"replicas":[{"topic":"__remote_log_metadata","topic_id":"AAAAAAAAAAAAAAAAAAAACA","partition":0,"start":0,"end":2,"high_watermark":2,"epochs":[{"epoch":0,"start":0}],"highest_epoch":0,"remote":[{"topic":"orders","topic_id":"AAAAAAAAAAAAAAAAAAAABw","partition":0,"highest_epoch":1}]},{"topic":"orders","topic_id":"AAAAAAAAAAAAAAAAAAAABw","partition":0,"start":0,"end":20,"high_watermark":18,"epochs":[{"epoch":1,"start":0},{"epoch":4,"start":15}],"highest_epoch":5,"tiered":true}],"strays":[],"empty_dirs":[],"checksum":"82443d219637cc6457b84b78afbf7e6d"}`
	deletionsV1   = `[{"topic":"orders","topic_id":"AAAAAAAAAAAAAAAAAAAABw","partitions":1,"time":1796000000000}]`
	markV1        = "010200076f726465727300000000000000000000000000000007000000000000000001000001a229f128000000"
	snapshotV1    = "" +
		"010000000000000000000000000000000800000000000000000000000000000003abcd123400000001076f72646572730000000000000000" +
		"0000000000000007000000000000000000000001000001a229f1280001000000016401000001000000000000000000000000000000000000" +
		"00000000000000000000000000000000000009000000000000000000000000000000000900000001000001a1ee565e00000001a1ee5661e8" +
		"0200000001000000000000000000000002bc0001000000000000000001000000000000000000000000006fe800e6"
)

func TestThePinnedFormatsAreDescribed(t *testing.T) {
	for page, examples := range map[string][]string{
		"zkstate":                      {stampV1, lossesV1, recoveringV1, drillV1, rackV1, drainedV1},
		"internal/protocol/sharestate": {shareSnapshotKeyV1, shareSnapshotV1},
		"tools/workflow/recovery":      {reportV1},
		"broker/tiering":               {deletionsV1, markV1, snapshotV1},
	} {
		text := strings.ReplaceAll(contentOf(t, "../../..", page, "FORMAT.md"), "\n", "")
		for _, example := range examples {
			assert.True(t, strings.Contains(text, example), "%s/FORMAT.md lacks %s", page, example)
		}
	}
}

func contentOf(t require.TestingT, path ...string) string {
	data, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(data)
}

// pinned is one broker, not yet started, of the cluster in the examples.
type pinned struct {
	*cluster.Broker
	tree
	t         *testing.T
	zk        *zkstate.Client
	zooKeeper string
}

func preparePinned(t *testing.T, configs map[string]string) *pinned {
	c := cluster.Prepare(t, zktest.Embedded(t).Addr(), 1, configs, func(int) map[string]string { return nil })
	quiet, _ := test.NewNullLogger()
	zk, err := zkstate.Connect(zkstate.Config{Servers: c.ZooKeeper, Log: logrus.NewEntry(quiet)})
	require.NoError(t, err)
	t.Cleanup(zk.Close)
	p := &pinned{c.Brokers[0], tree{binary: cluster.Binary(t)}, t, zk, c.ZooKeeper}
	p.put("/cluster/id", `{"version":"1","id":"`+pinnedCluster+`"}`)
	return p
}

func (p *pinned) put(path, data string) {
	require.NoError(p.t, p.zk.CreateRecursive(p.t.Context(), path, nil))
	_, err := p.zk.One(p.t.Context(), zkstate.Set(path, []byte(data), zkstate.AnyVersion))
	require.NoError(p.t, err)
}

func (p *pinned) get(path string) string { return znode(p.t, p.zk, path) }

func (p *pinned) start() {
	p.Start(p.t)
	p.WaitReady(p.t)
}

func (p *pinned) requireRefusal(message string) {
	p.Start(p.t)
	require.NotZero(p.t, p.ExitCode(p.t, patience))
	require.Contains(p.t, p.LogTail(4000), message)
}

func (p *pinned) succeed(args ...string) {
	r := p.run(p.t, []string{"BARNABAS_BOOTSTRAP=" + p.Addr, "BARNABAS_ZOOKEEPER=" + p.zooKeeper}, "", args...)
	require.Zero(p.t, r.code, r)
}

func TestVersion1OfWhatABrokerKeepsAboutItselfIsWrittenAndRead(t *testing.T) {
	t.Parallel()
	p := preparePinned(t, map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS"})
	p.start()
	client := newClient(t, []string{p.Addr})
	cluster.CreateTopic(t, client, "orders", 1, 1)
	cluster.Produce(t, client, cluster.Records("orders", 0, 3, []byte("v"))...)
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		assert.Regexp(try, `^\{"version":1,"broker_epoch":\d+\}$`, p.get("/cluster/barnabas_acl_ranges/1"))
	})
	if runtime.GOOS == "linux" {
		name := sha256.Sum256(fmt.Appendf(nil, "%s %d %s 1 [%q]", contentOf(t, "/proc/sys/kernel/random/boot_id"), os.Geteuid(), pinnedCluster, p.Dir))
		key := sha256.Sum256([]byte("orders-0"))
		pair := binary.NativeEndian.AppendUint64(binary.NativeEndian.AppendUint64(nil, binary.BigEndian.Uint64(key[:])|1), 3)
		assert.Equal(t, 16, strings.Index(contentOf(t, fmt.Sprintf("/dev/shm/barnabas-log-ends-%x", name[:12])), string(pair)))
	}
	p.Stop(t)
	assert.Contains(t, contentOf(t, p.Dir, "orders-0", "partition.metadata"), commitlog.ReadTopicIDCopy(vfs.OS, filepath.Join(p.Dir, "orders-0")).String())

	const znode, file = "/cluster/barnabas_stamps/1", "barnabas-zookeeper-stamp"
	lines := func(stamp string) string { return strings.Repeat(fmt.Sprintf("%-511s\n", stamp), 2) }
	var written struct{ Count int }
	require.NoError(t, json.Unmarshal([]byte(p.get(znode)), &written))
	crc := crc32.ChecksumIEEE(fmt.Appendf(nil, "%s 1 %d", pinnedCluster, written.Count))
	stamp := strings.Replace(stampV1, `412,"crc":1385958257`, fmt.Sprintf(`%d,"crc":%d`, written.Count, crc), 1)
	assert.Equal(t, stamp, p.get(znode))
	var added struct{ Needed, Definitions uint64 }
	require.NoError(t, json.Unmarshal([]byte(contentOf(t, p.Dir, file)[:512]), &added))
	crc = crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %d %d", written.Count, added.Needed, added.Definitions))
	copied := fmt.Sprintf(`%s,"needed":%d,"definitions":%d,"needed_crc":%d}`, strings.TrimSuffix(stamp, "}"), added.Needed, added.Definitions, crc)
	assert.Equal(t, lines(copied), contentOf(t, p.Dir, file))

	require.NoError(t, os.WriteFile(filepath.Join(p.Dir, file), []byte(lines(stampV1)), 0o644))
	p.requireRefusal("has written stamp 412")
	p.put(znode, stampV1)
	p.put("/cluster/barnabas_losses/orders", lossesV1)
	p.start()
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		assert.Contains(try, p.health(t, try, p.Broker).summaries("data_loss"), "orders-1")
	})
}

func TestVersion1OfARecoveryReportIsWrittenAndRead(t *testing.T) {
	t.Parallel()
	p := preparePinned(t, nil)
	p.put("/cluster/id", recoveringV1+pinnedCluster)
	p.requireRefusal("has not finished")
	report := filepath.Join(t.TempDir(), "broker-1.json")
	require.NoError(t, os.WriteFile(report, []byte(reportV1), 0o644))
	p.succeed("recover", "zookeeper", "--brokers", "1", "--yes", report)
	assert.Contains(t, p.get("/brokers/topics/orders"), `"topic_id":"AAAAAAAAAAAAAAAAAAAABw"`)
	assert.Contains(t, p.get("/brokers/topics/orders/partitions/0/state"), `"leader_epoch":10005`)
	assert.Contains(t, p.get("/config/topics/orders"), `"remote.storage.enable":"true"`)
	assert.Equal(t, stampV1, p.get("/cluster/barnabas_stamps/1"))
}

func TestVersion1OfWhatTieredStorageAddsIsWrittenAndRead(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	p := preparePinned(t, map[string]string{
		"remote.log.storage.system.enable": "true", "rsm.config.storage.root": store, "remote.log.manager.task.interval.ms": "100",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "1", "log.retention.check.interval.ms": "100", "barnabas.deleted.topic.retention.ms": "0",
	})
	p.put("/config/topics/orders", `{"version":1,"config":{"remote.storage.enable":"true","segment.bytes":"1000","local.retention.bytes":"1"}}`)
	p.put("/brokers/topics/orders", `{"version":3,"topic_id":"AAAAAAAAAAAAAAAAAAAABw","partitions":{"0":[1]}}`)
	identity := filepath.Join(store, "barnabas-cluster-id")
	require.NoError(t, os.WriteFile(identity, []byte("another\n"), 0o644))
	p.start()
	client := newClient(t, []string{p.Addr}, kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i := range 2 {
		cluster.Produce(t, client, &kgo.Record{Topic: "orders", Value: []byte(valueAt(i))})
	}
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		assert.Contains(try, p.health(t, try, p.Broker).summaries("remote_store_wrong"), "names cluster another")
	})
	require.NoError(t, os.Remove(identity))
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		assert.Equal(try, []remotePart{{LocalStart: 1, Segments: 1}}, p.remoteParts(t, try, p.Broker, "orders"))
	})
	assert.Equal(t, pinnedCluster+"\n", contentOf(t, identity))
	assert.Regexp(t, `^\{"version":1,"broker_epoch":\d+\}$`, p.get("/cluster/barnabas_tiering_off/1"))
	objects := func() []string {
		names, _ := filepath.Glob(filepath.Join(store, "orders-*", "0", "*"))
		return names
	}
	require.Len(t, objects(), 3)

	// The deletion stays in its file while the metadata topic refuses writes.
	const metadataConfigs = "/config/topics/" + tier.MetadataTopic
	p.Stop(t)
	configs := p.get(metadataConfigs)
	p.put(metadataConfigs, `{"version":1,"config":{"retention.ms":"-1","max.message.bytes":"10"}}`)
	p.start()
	p.succeed("topic", "delete", "orders", "--yes")
	cluster.Eventually(t, patience, func() bool { return p.get("/brokers/topics/orders") == "" })
	p.Stop(t)
	before, after, _ := strings.Cut(deletionsV1, "1796000000000")
	written := contentOf(t, p.Dir, "deleted-tiered-topics")
	assert.Regexp(t, `^\d{13}$`, strings.TrimSuffix(strings.TrimPrefix(written, before), after))

	report := filepath.Join(t.TempDir(), "broker-1.json")
	p.succeed("recover", "scan", "--config", filepath.Join(filepath.Dir(p.Dir), "server.properties"), "--save", report)
	assert.Subset(t, jsonShape(contentOf(t, report)), slices.DeleteFunc(jsonShape(reportV1), func(field string) bool {
		return strings.Contains(field, ".tiered") || strings.HasPrefix(field, ".strays:") || strings.HasPrefix(field, ".empty_dirs:")
	}))

	require.NoError(t, os.WriteFile(filepath.Join(p.Dir, "deleted-tiered-topics"), []byte(deletionsV1), 0o644))
	p.put(metadataConfigs, configs)
	p.start()
	cluster.Eventually(t, patience, func() bool { return len(objects()) == 0 })
	consumer := newClient(t, []string{p.Addr}, kgo.ConsumeTopics(tier.MetadataTopic))
	var values []string
	for ctx := lane.Patience(t); !slices.Contains(values, markV1); {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, hex.EncodeToString(r.Value)) })
		require.NoError(t, ctx.Err(), "no deletion mark among %v", values)
	}
}

// A broker writes a snapshot only after 1,000 records, so this test uses the package.
func TestVersion1OfTheMetadataSnapshotIsWrittenAndRead(t *testing.T) {
	orders, segments := tier.Partition{Topic: "orders", TopicID: tier.ID{15: 7}}, &tier.Segments{}
	segment := tier.Segment{ID: tier.ID{15: 9}, End: 10, MaxTimestamp: 1795000000000, Time: 1795000001000, Epochs: tier.Epochs{{Epoch: 1}}, Size: 700, Broker: 1}
	segments.Apply(tier.Record{Kind: tier.AddSegment, Segment: segment})
	segment.State = tier.CopyFinished
	segments.Apply(tier.Record{Kind: tier.UpdateSegment, Segment: segment})
	segments.Apply(tier.DeletionMark(orders, 1, 1796000000000))
	written := tier.Snapshot{TopicID: tier.ID{15: 8}, Next: 3, LastCRC: 0xabcd1234, Partitions: map[tier.Partition]*tier.Segments{orders: segments}}.Encode()
	assert.Equal(t, snapshotV1, hex.EncodeToString(written))

	data, err := hex.DecodeString(snapshotV1)
	require.NoError(t, err)
	read, err := tier.DecodeSnapshot(data)
	require.NoError(t, err)
	assert.Equal(t, []tier.Segment{segment}, slices.Collect(read.Partitions[orders].All()))
	assert.Equal(t, written, read.Encode())
}
