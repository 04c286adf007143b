package node_test

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"barnabas/barnabastest"
	"barnabas/integration/lane"
	"barnabas/zkstate"
)

// site has the clients of a cluster.
type site struct {
	t       *testing.T
	addr    string
	login   []kgo.Opt
	admin   *kadm.Client
	brokers *kgo.Client
}

// newSite starts a cluster. It requires SASL unless user is empty.
func newSite(t *testing.T, brokers int, user string, configs ...string) *site {
	s := &site{t: t}
	var sasl barnabastest.Option
	if auth := (plain.Auth{User: user, Pass: "s3cret-word"}); user != "" {
		sasl, s.login = barnabastest.WithUser(user, auth.Pass), []kgo.Opt{kgo.SASL(auth.AsMechanism())}
	}
	configs = append(configs, "auto.create.topics.enable=false")
	s.addr = barnabastest.Start(t, barnabastest.WithBrokers(brokers), barnabastest.WithConfig(configs...), sasl).Addrs()[0]
	s.brokers = s.client()
	s.admin = kadm.NewClient(s.brokers)
	return s
}

func (s *site) client(opts ...kgo.Opt) *kgo.Client {
	opts = append(opts, kgo.SeedBrokers(s.addr), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(20*time.Millisecond))
	client, err := kgo.NewClient(append(opts, s.login...)...)
	require.NoError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

func (s *site) eventually(holds func() bool) {
	s.t.Helper()
	require.Eventually(s.t, holds, time.Minute, 20*time.Millisecond)
}

// run sends operations to the cluster's ZooKeeper.
func (s *site) run(ops ...zkstate.Op) []zkstate.Result {
	described, err := s.admin.DescribeBrokerConfigs(lane.Patience(s.t), 1)
	require.NoError(s.t, err)
	configs := described[0].Configs
	servers := configs[slices.IndexFunc(configs, func(c kadm.Config) bool { return c.Key == "zookeeper.connect" })]
	zk, err := zkstate.Connect(zkstate.Config{Servers: *servers.Value, Log: logrus.NewEntry(&logrus.Logger{Out: io.Discard})})
	require.NoError(s.t, err)
	defer zk.Close()
	results, err := zk.Do(lane.Patience(s.t), ops)
	require.NoError(s.t, err)
	return results
}
