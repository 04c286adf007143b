package dynconfig

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/quota"
	"barnabas/broker/zkwatch/notify"
	"barnabas/config"
	"barnabas/config/secret"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

// Manager holds the dynamic configs as last read from ZooKeeper.
//
// A notification below /config/changes only names the entity to read again. When one may have been
// missed (at startup, in a new session) everything is read, so the state in ZooKeeper decides, not
// the sequence of notifications.
type Manager struct {
	zk            *zkstate.Client
	brokerID      string
	log           *logrus.Entry
	subscribers   Subscribers   // set by Follow
	staleSignal   chan struct{} // wakes Follow when a topic is added to mu.stale
	quotas        *clientQuotas
	ips           *ipQuotas
	credentials   Credentials     // nil until a listener enables SCRAM
	notifications *notify.Reader  // used only by Follow
	passwords     *secret.Encoder // nil without password.encoder.secret
	// oldPasswords decrypts with password.encoder.old.secret. Only Effective sets it, because
	// Effective must not write to ZooKeeper and so cannot call Reencrypt.
	oldPasswords  *secret.Encoder
	invalid       invalidConfigs
	lastLogConfig logConfigCache

	// loaded is the time and ZooKeeper session in which Load last began. It is written at startup,
	// and afterwards only by Follow.
	loaded struct {
		at      time.Time
		session int
	}

	mu struct {
		sync.Mutex
		static                 *config.Values
		values                 *config.Values       // static, overlaid with the two dynamic layers
		clusterWide, perBroker zkstate.EntityConfig // as last read, with passwords decrypted
		applied                brokerConfigLayers   // the layers that values was built from
		topics                 map[string]zkstate.EntityConfig
		topicIDs               map[string]topicref.TopicID
		current                map[string]bool // topics whose cached overrides are valid for new logs
		opened                 bool            // the logs found at startup are open
		reads                  int             // counts how often Load and Follow have updated topics
		stale                  map[string]bool // topics that Follow must read again
		missing                map[string]bool // topics that have logs, but are not in ZooKeeper
	}
}

// New returns a Manager that has only the static config. Load reads the rest.
func New(zk *zkstate.Client, static *config.Values, brokerID string, log *logrus.Entry) *Manager {
	m := &Manager{zk: zk, brokerID: brokerID, log: log,
		passwords: static.PasswordEncoder("password.encoder.secret"), quotas: newClientQuotas(zk, static, log),
		notifications: notify.NewReader(zk, zkstate.ConfigChangesPath)}
	m.ips = newIPQuotas(zk, quota.NewArrivals(quotaWindows(static, "")), log)
	m.staleSignal, m.mu.stale = make(chan struct{}, 1), map[string]bool{}
	m.mu.static, m.mu.values = static, static
	m.mu.topicIDs, m.mu.missing = map[string]topicref.TopicID{}, map[string]bool{}
	m.mu.topics, m.mu.current = map[string]zkstate.EntityConfig{}, map[string]bool{}
	return m
}

// Load reads all dynamic configs. It reads the entity types concurrently, each in pipelined
// batches.
func (m *Manager) Load(ctx context.Context) error {
	m.loaded.at = time.Now()
	_, m.loaded.session = m.zk.Session()
	var reading sync.WaitGroup
	var topics, brokers, clients, ips error
	reading.Go(func() { topics = m.loadTopics(ctx) })
	reading.Go(func() { brokers = m.loadBrokers(ctx) })
	reading.Go(func() { clients = m.quotas.load(ctx) })
	reading.Go(func() { ips = m.ips.load(ctx) })
	reading.Wait()
	return errors.Join(topics, brokers, clients, ips)
}

// Effective reads a broker's dynamic configs, and returns the config that it would start with. It
// writes nothing to ZooKeeper.
func Effective(ctx context.Context, zk *zkstate.Client, static *config.Values, brokerID string, log *logrus.Entry) (*config.Values, error) {
	m := New(zk, static, brokerID, log)
	m.oldPasswords = static.PasswordEncoder("password.encoder.old.secret")
	err := m.loadBrokers(ctx)
	return m.Values(), err
}

// Values returns the effective broker config.
func (m *Manager) Values() *config.Values {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.values
}

// DefaultLogConfig returns the config of a log whose topic has no overrides.
func (m *Manager) DefaultLogConfig() commitlog.Config { return logConfig(m.Values(), "", nil) }

// ClientQuotas returns the limiter that enforces the quotas of users and client ids.
func (m *Manager) ClientQuotas() *quota.Quotas { return m.quotas.limiter }

// ConnectionQuotas returns the limiter that enforces connection creation rates.
func (m *Manager) ConnectionQuotas() *quota.Arrivals { return m.ips.limiter }

// Passwords returns the encoder of dynamic passwords, or nil without password.encoder.secret.
func (m *Manager) Passwords() *secret.Encoder { return m.passwords }

// Credentials is a cache of the SCRAM credentials in user configs.
type Credentials interface {
	Load(ctx context.Context) error
	Update(name string, configs zkstate.EntityConfig)
}

// TrackCredentials loads the credential cache c and keeps it up to date from then on. Once it has
// succeeded, further calls do nothing. Call it before Follow starts, or from a subscriber.
func (m *Manager) TrackCredentials(ctx context.Context, c Credentials) error {
	if m.credentials != nil {
		return nil
	}
	if err := m.zk.RetryOnSessionLoss(ctx, "loading SCRAM credentials", func() error { return c.Load(ctx) }); err != nil {
		return err
	}
	m.credentials = c
	return nil
}
