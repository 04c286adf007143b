package node

import (
	"io/fs"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker"
	"barnabas/config"
	"barnabas/integration/lane"
	"barnabas/internal/host/vfs"
)

// syncCountingFS counts the syncs of the segments of orders-0.
type syncCountingFS struct {
	vfs.FS
	syncs *atomic.Int32
}

type syncCountingFile struct {
	vfs.File
	syncs *atomic.Int32
}

func (c syncCountingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.Contains(name, "/orders-0/") || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return syncCountingFile{f, c.syncs}, nil
}

func (f syncCountingFile) Sync() error {
	defer f.syncs.Add(1)
	return f.File.Sync()
}

func TestOnlyAClusterOfOneBrokerSyncsASingleReplica(t *testing.T) {
	r := newRestorable(t)
	r.produce()
	require.NoError(t, r.stop())
	start := func(id, addr, dir string, options broker.Options) *Node {
		v, err := config.New(map[string]string{"broker.id": id, "listeners": "PLAINTEXT://" + addr, "log.dirs": dir,
			"zookeeper.connect": r.zk.Addr(), "zookeeper.session.timeout.ms": "60000", "controlled.shutdown.enable": "false"})
		require.NoError(t, err)
		n, err := Start(v, Options{Log: r.log, Broker: options})
		require.NoError(t, err)
		return n
	}
	var syncs atomic.Int32
	counting := broker.Options{WrapFiles: func(files vfs.FS) vfs.FS { return syncCountingFS{files, &syncs} }}
	syncsOfAWrite := func() int32 {
		before := syncs.Load()
		r.produce()
		return syncs.Load() - before
	}
	awaitMetadata := func(brokers, topics int) {
		first := r.client().SeedBrokers()[0]
		r.eventually(func() bool {
			m, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), first)
			return err == nil && len(m.Brokers) == brokers && len(m.Topics) == topics
		})
	}

	r.node = start("1", r.addr, r.dir, counting)
	awaitMetadata(1, 1)
	assert.EqualValues(t, 1, syncsOfAWrite(), "alone")

	second := start("2", net.JoinHostPort("127.0.0.1", strconv.Itoa(lane.Port(t))), t.TempDir(), broker.Options{})
	awaitMetadata(2, 1)
	assert.Zero(t, syncsOfAWrite(), "a second broker has joined")

	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "other", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2}}}}}
	_, err := create.RequestWith(t.Context(), r.client())
	require.NoError(t, err)
	awaitMetadata(2, 2)
	require.NoError(t, second.Stop())
	awaitMetadata(1, 2)
	assert.Zero(t, syncsOfAWrite(), "the second broker is down")

	require.NoError(t, r.stop())
	r.node = start("1", r.addr, r.dir, counting)
	awaitMetadata(1, 2)
	assert.Zero(t, syncsOfAWrite(), "the second broker has not returned after a restart of both")
}
