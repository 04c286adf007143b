package security

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/kdc"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// A Java property can name ZooKeeper's Kerberos principal. That is needed when all servers of an
// ensemble share one principal that contains none of their host names.
func TestZooKeepersPrincipalMayBeNamedByAProperty(t *testing.T) {
	lane.KafkaJars(t, "3.9.1")
	const server = "zk/ensemble.test"
	realm := kdc.Start(t)
	keys := realm.Add(t, brokerPrincipal, server)
	file := filepath.Join(t.TempDir(), "jaas.conf")
	jaas := fmt.Appendf(nil, "Server { %s };\nClient { %s };\n", kdc.Login(keys, server+"@"+kdc.Realm), kdc.Login(keys, brokerPrincipal))
	require.NoError(t, os.WriteFile(file, jaas, 0o600))
	options := "-Djava.security.krb5.conf=" + realm.Config + " -Djava.security.auth.login.config=" + file
	t.Setenv("JDK_JAVA_OPTIONS", options)
	zk := zktest.Real(t, "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider", "enforce.auth.enabled=true", "enforce.auth.schemes=sasl").Addr()

	t.Setenv("KAFKA_OPTS", options+" -Dzookeeper.server.principal="+server+"@"+kdc.Realm)
	cluster.Start(t, zk, 1, map[string]string{"zookeeper.set.acl": "true", "zookeeper.session.timeout.ms": "30000"})
	require.Contains(t, run(t, "", cluster.Binary(t), "zookeeper-shell", zk, "getAcl", "/brokers/ids/1"), "'sasl,'kafka/localhost@"+kdc.Realm)
}

// The ACL znode is larger than the default jute.maxbuffer of ZooKeeper servers and of Kafka's
// ZooKeeper client.
func TestAnACLIsDeletedFromAZnodeLargerThanTheDefaultJuteMaxBuffer(t *testing.T) {
	lane.Long(t)
	const limit = 8 << 20
	server := zktest.Embedded(t, fmt.Sprint("jute.maxbuffer=", limit))
	t.Setenv("KAFKA_OPTS", fmt.Sprint("-Djute.maxbuffer=", limit))
	log := logrus.New()
	log.SetOutput(io.Discard)
	zk, err := zkstate.Connect(zkstate.Config{Servers: server.Addr(), SessionTimeout: time.Minute, MaxPacketBytes: limit, Log: logrus.NewEntry(log)})
	require.NoError(t, err)
	t.Cleanup(zk.Close)
	ctx, orders := lane.Patience(t), zkstate.Resource{Type: "Topic", Name: "orders"}
	entries := make([]zkstate.ACLEntry, 5000)
	for i := range entries {
		entries[i] = zkstate.ACLEntry{Principal: fmt.Sprintf("User:%d%s", i, strings.Repeat("x", 900)), Host: "*", Operation: "Read", Permission: "Allow"}
	}
	require.NoError(t, zk.MakeACLPaths(ctx))
	_, err = zk.PutACL(ctx, orders, zkstate.VersionedACL{Entries: entries, Version: zkstate.NoACLVersion}, true)
	require.NoError(t, err)

	c := cluster.Start(t, server.Addr(), 1, map[string]string{
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS", "zookeeper.session.timeout.ms": "30000",
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	revoke := kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Allow(entries[0].Principal).AllowHosts("*").Operations(kadm.OpRead)
	_, err = kadm.NewClient(client).DeleteACLs(lane.Patience(t), revoke)
	require.NoError(t, err)
	left, err := zk.ACL(lane.Patience(t), orders)
	require.NoError(t, err)
	require.Equal(t, len(entries)-1, len(left.Entries))
}
