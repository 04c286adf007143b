package node

import (
	"errors"
	"fmt"

	"github.com/sirupsen/logrus"

	"barnabas/config"
	"barnabas/internal/base/logging"
	"barnabas/zkstate"
	"barnabas/zkstate/zkaccess"
)

// StartZooKeeperConfig is ZooKeeperConfig for a broker that starts, which needs a valid
// zookeeper.connect.
func StartZooKeeperConfig(v *config.Values, javaOptions string, log *logrus.Entry) (zkstate.Config, error) {
	servers := v.String("zookeeper.connect")
	if servers == "" {
		return zkstate.Config{}, errors.New("zookeeper.connect is not set; set it to the HOST:PORT of ZooKeeper")
	}
	if err := zkstate.CheckServers(servers); err != nil {
		return zkstate.Config{}, fmt.Errorf("cannot connect to ZooKeeper at %s: %w", servers, err)
	}
	return zooKeeperConfig(v, javaOptions, log)
}

// ZooKeeperConfig derives the ZooKeeper client's config from the broker's config and KAFKA_OPTS.
func ZooKeeperConfig(v *config.Values, log *logrus.Entry) (zkstate.Config, error) {
	return zooKeeperConfig(v, config.ServerJavaOptions(), log)
}

func zooKeeperConfig(v *config.Values, javaOptions string, log *logrus.Entry) (zkstate.Config, error) {
	tlsValue := func(name string) string { return v.ZooKeeperTLS(javaOptions, name) }
	tlsConfig, err := zkaccess.TLS(tlsValue, javaOptions, func(message string) { log.Warn(message) })
	if err != nil {
		return zkstate.Config{}, err
	}
	login, err := zkaccess.Login(javaOptions)
	if err != nil {
		return zkstate.Config{}, err
	}
	maxPacket, err := zkaccess.MaxPacketBytes(javaOptions)
	if err != nil {
		return zkstate.Config{}, err
	}
	if v.Bool("zookeeper.set.acl") && login == nil && (tlsConfig == nil || tlsValue("zookeeper.ssl.keystore.location") == "") {
		return zkstate.Config{}, errors.New("zookeeper.set.acl is true, but the broker has no ZooKeeper credentials: " +
			"set zookeeper.ssl.client.enable and zookeeper.ssl.keystore.location, " +
			"or name a JAAS file with a Client section in KAFKA_OPTS (-Djava.security.auth.login.config=FILE)")
	}
	return zkstate.Config{
		Servers:        v.String("zookeeper.connect"),
		TLS:            tlsConfig,
		SASL:           login,
		SessionTimeout: v.Millis("zookeeper.session.timeout.ms"),
		ConnectTimeout: v.Millis("zookeeper.connection.timeout.ms"),
		MaxInFlight:    int(v.Int("zookeeper.max.in.flight.requests")),
		MaxPacketBytes: maxPacket,
		SecureACLs:     v.Bool("zookeeper.set.acl"),
		Log:            logging.Part(log, "zookeeper"),
	}, nil
}
