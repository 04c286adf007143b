package environment

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const kraft = `KAFKA_PROCESS_ROLES=controller,broker KAFKA_NODE_ID=2000 KAFKA_CONTROLLER_QUORUM_VOTERS=2000@kafka:2
	KAFKA_CONTROLLER_LISTENER_NAMES=RAFT KAFKA_LISTENERS=RAFT://kafka:2,PLAINTEXT://:1 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://outside:3 `

func TestASingleKRaftNodeGetsAZooKeeper(t *testing.T) {
	for name, c := range map[string]struct {
		vars, files string
		want        SingleNode
	}{
		"empty":   {kraft + "CLUSTER_ID=c", "", SingleNode{confluentData, "c"}},
		"Bitnami": {strings.ReplaceAll(kraft, "KAFKA_", "KAFKA_CFG_") + "KAFKA_ENABLE_KRAFT=yes KAFKA_KRAFT_CLUSTER_ID=c", "", SingleNode{bitnamiData, "c"}},
		"ACLs":    {kraft + "KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "", SingleNode{confluentData, ""}},
		"restart": {kraft + "KAFKA_LOG_DIRS=/new/,/old", "/old/meta.properties=version=0 /old/embedded-zookeeper.db=", SingleNode{"/old", ""}},
	} {
		b, err := ReadBroker(host(c.vars, c.files))
		require.NoError(t, err, name)
		values, err := b.Values()
		require.NoError(t, err, name)
		assert.Equal(t, &c.want, b.SingleNode, name)
		assert.EqualValues(t, 2000, values.Int("broker.id"), name)
		assert.Equal(t, "PLAINTEXT://:1,RAFT://127.0.0.1:2", b.Configs["listeners"], name)
		assert.Equal(t, "PLAINTEXT://outside:3,RAFT://127.0.0.1:2", b.Configs["advertised.listeners"], name)
		assert.Equal(t, "RAFT", values.ControlListener(), name)
	}
}

func TestAnyOtherKRaftNodeIsRefused(t *testing.T) {
	for want, c := range map[string]struct{ vars, files string }{
		"KAFKA_PROCESS_ROLES is not broker,controller": {vars: "KAFKA_PROCESS_ROLES=broker"},
		"beside KAFKA_ZOOKEEPER_CONNECT":               {vars: zk},
		"VOTERS has several voters":                    {vars: "KAFKA_CONTROLLER_QUORUM_VOTERS=2000@a:2,2@b:2"},
		"does not name this node's id":                 {vars: "KAFKA_NODE_ID=200"},
		"SERVERS does not say":                         {vars: "KAFKA_CONTROLLER_QUORUM_VOTERS= KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:2"},
		"names none of the listeners":                  {vars: "KAFKA_CONTROLLER_LISTENER_NAMES=OTHER"},
		"has RAFT:SSL":                                 {vars: "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=RAFT:SSL,PLAINTEXT:PLAINTEXT"},
		"absolute paths":                               {vars: "KAFKA_LOG_DIRS=logs"},
		"kafka/data has the data of a KRaft":           {files: confluentData + "/meta.properties=version=1"},
		"combined-logs has the data of a KRaft":        {files: "/tmp/kraft-combined-logs/meta.properties=version=1"},
		"/m has the data of a KRaft":                   {"KAFKA_METADATA_LOG_DIR=/m", "/m/__cluster_metadata-0/0.log="},
		"with a separate ZooKeeper":                    {files: confluentData + "/meta.properties=version=0"},
	} {
		_, err := ReadBroker(host(kraft+c.vars, c.files))
		assert.ErrorContains(t, err, want)
	}
}
