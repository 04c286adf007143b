package connect

import (
	"io"
	"math/rand/v2"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/config"
	"barnabas/config/secret"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
	"barnabas/zkstate/zkaccess"
)

// NewAdmin returns the admin logic that brokers also use for topics and configs. A tool has no
// broker defaults, so it needs explicit counts. It assigns no topic id: the controller does, if the
// inter-broker protocol has ids. What a broker would log as a warning goes to warnings.
func NewAdmin(zk *zkstate.Client, passwords *secret.Encoder, warnings io.Writer) (*admin.Admin, error) {
	defaults, err := config.New(nil)
	if err != nil {
		return nil, err
	}
	log := logrus.New()
	log.SetOutput(warnings)
	log.SetLevel(logrus.WarnLevel)
	log.SetFormatter(warningFormat{})
	return admin.New(admin.Config{BrokerID: -1, DefaultPartitions: 1, DefaultReplicationFactor: 1, DeleteTopics: true,
		Table: admin.NewConfigTable(defaults), Passwords: passwords, Intn: rand.IntN, Log: logrus.NewEntry(log)}, zk), nil
}

type warningFormat struct{}

func (warningFormat) Format(e *logrus.Entry) ([]byte, error) {
	return []byte("WARNING: " + e.Message + ".\n"), nil
}

// ReadOnlyZooKeeper opens a session for reading. tlsFile is as for --zk-tls-config-file, or "", and
// the SASL login comes from KAFKA_OPTS. It returns zkstate.ErrNoSession on a timeout.
func ReadOnlyZooKeeper(servers, tlsFile string, within time.Duration) (*zkstate.Client, error) {
	access, err := zkaccess.Read(tlsFile, "", zkaccess.JavaOptions())
	if err != nil {
		return nil, err
	}
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	return zkstate.Connect(zkstate.Config{Servers: servers, TLS: access.TLS, SASL: access.Account, MaxPacketBytes: access.MaxPacketBytes,
		Reads: true, SessionTimeout: ZooKeeperTimeout, ConnectTimeout: within, Log: logrus.NewEntry(quiet)})
}

// ZooKeeper opens a session for a tool. tlsFile is the file of --zk-tls-config-file, or "" for
// plaintext. Properties with the prefix take precedence.
func ZooKeeper(servers, tlsFile, prefix string) (*zkstate.Client, error) {
	access, err := zkaccess.Read(tlsFile, prefix, zkaccess.JavaOptions())
	if err != nil {
		return nil, err
	}
	zk, err := OpenZooKeeper(servers, access, access.Known(), ZooKeeperTimeout, ZooKeeperTimeout)
	if err == nil {
		zk.FenceKRaft()
	}
	return zk, err
}

// ZooKeeperTimeout is the connection and session timeout of Kafka's tools.
const ZooKeeperTimeout = 30 * time.Second

func OpenZooKeeper(servers string, access zkaccess.Access, secure bool, session, connection time.Duration) (*zkstate.Client, error) {
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	return zkstate.Connect(zkstate.Config{Servers: servers, TLS: access.TLS, SASL: access.Account, MaxPacketBytes: access.MaxPacketBytes,
		SecureACLs: secure, SessionTimeout: session, ConnectTimeout: connection, Log: logrus.NewEntry(quiet)})
}
