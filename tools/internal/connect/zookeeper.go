package connect

import (
	"io"
	"math/rand/v2"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/admin"
	"barnabas/config"
	"barnabas/config/secret"
	"barnabas/tools/zkaccess"
	"barnabas/zkstate"
)

// AdminOfTool makes what decides about topics and settings where the brokers decide it too. A tool has no broker's defaults, and asks for numbers instead. It gives no topic id:
// the controller does, where the protocol between brokers has ids.
func AdminOfTool(zk *zkstate.Client, passwords *secret.Encoder) (*admin.Admin, error) {
	defaults, err := config.New(nil)
	if err != nil {
		return nil, err
	}
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	return admin.New(admin.Config{BrokerID: -1, DefaultPartitions: 1, DefaultReplicationFactor: 1, DeleteTopics: true, Table: admin.NewConfigTable(defaults), Passwords: passwords, Intn: rand.IntN, Log: logrus.NewEntry(quiet)}, zk), nil
}

// ReadOnlyZooKeeper opens a session for who only reads, by the settings of a file for --zk-tls-config-file, "" for none, and as whom KAFKA_OPTS says. It fails with zkstate.ErrNoSession when no server gives
// one in time.
func ReadOnlyZooKeeper(servers, tlsFile string, within time.Duration) (*zkstate.Client, error) {
	access, err := zkaccess.Read(tlsFile, "", zkaccess.JavaOptions())
	if err != nil {
		return nil, err
	}
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	return zkstate.Connect(zkstate.Config{Servers: servers, TLS: access.TLS, SASL: access.Account, MaxPacketBytes: access.MaxPacketBytes,
		Reads: true, SessionTimeout: ToolsTimeout, ConnectTimeout: within, Log: logrus.NewEntry(quiet)})
}

// ZooKeeper opens a session for a tool, as a file says that the option zk-tls-config-file named; "" is in plaintext. Settings behind prefix come first.
func ZooKeeper(servers, tlsFile, prefix string) (*zkstate.Client, error) {
	access, err := zkaccess.Read(tlsFile, prefix, zkaccess.JavaOptions())
	if err != nil {
		return nil, err
	}
	zk, err := OpenZooKeeper(servers, access, access.Known(), ToolsTimeout, ToolsTimeout)
	if err == nil {
		zk.FenceKRaft()
	}
	return zk, err
}

// ToolsTimeout is how long the originals wait for ZooKeeper, and for how long they ask to be remembered.
const ToolsTimeout = 30 * time.Second

func OpenZooKeeper(servers string, access zkaccess.Access, secure bool, session, connection time.Duration) (*zkstate.Client, error) {
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	return zkstate.Connect(zkstate.Config{Servers: servers, TLS: access.TLS, SASL: access.Account, MaxPacketBytes: access.MaxPacketBytes,
		SecureACLs: secure, SessionTimeout: session, ConnectTimeout: connection, Log: logrus.NewEntry(quiet)})
}
