package broker

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/commitlog"
	"barnabas/broker/internal/notify"
	"barnabas/broker/quota"
	"barnabas/config"
	"barnabas/config/secret"
	"barnabas/zkstate"
)

// liveConfig is the configuration that may change while the broker runs: topics' own settings, and the dynamic settings of brokers (KIP-226), as they stand in ZooKeeper.
//
// A notification below /config/changes only says which entity to read again. Whoever missed one (at start, after a new session) reads everything, so the level in ZooKeeper and
// not the edge decides.
type liveConfig struct {
	zk        *zkstate.Client
	brokerID  string
	log       *logrus.Entry
	apply     func(map[string]commitlog.Config)      // tells the logs, by topic
	changed   func(topic string, c commitlog.Config) // told of a topic whose own settings changed just now
	broker    func(v *config.Values)                 // told of the broker's settings
	doubted   chan struct{}                          // tells follow of mu.doubtful
	quotas    *clientQuotas
	addresses *addressQuotas
	users     *credentials    // told of users' settings; nil: nobody asks
	notified  *notify.Reader  // read by who follows
	passwords *secret.Encoder // nil: there is no secret, and passwords cannot be read
	ignored   ignoredConfigs

	loaded struct { // when load last began; the start's, and then of who follows
		at      time.Time
		session int
	}

	mu struct {
		sync.Mutex
		static   *config.Values
		values   *config.Values       // static under the two dynamic layers
		all, own zkstate.EntityConfig // passwords in the clear
		inForce  layers               // what values is made of
		topics   map[string]zkstate.EntityConfig
		sure     map[string]bool // of topics: a new log needs no look at ZooKeeper
		opened   bool            // the logs that the start found
		reads    int             // how often follow has put settings of topics in
		doubtful map[string]bool // topics that follow is to read again
	}
}

func newLiveConfig(zk *zkstate.Client, static *config.Values, brokerID string, log *logrus.Entry) *liveConfig {
	l := &liveConfig{zk: zk, brokerID: brokerID, log: log, passwords: static.PasswordEncoder("password.encoder.secret"), quotas: newClientQuotas(zk, static, log), notified: notify.NewReader(zk, zkstate.ConfigChangesPath)}
	l.addresses = newAddressQuotas(zk, quota.NewArrivals(quotaWindows(static, "")), log)
	l.doubted, l.mu.doubtful = make(chan struct{}, 1), map[string]bool{}
	l.mu.static, l.mu.values = static, static
	l.mu.topics, l.mu.sure = map[string]zkstate.EntityConfig{}, map[string]bool{}
	return l
}

// load reads all settings side by side, those of one kind in pipelined batches.
func (l *liveConfig) load(ctx context.Context) error {
	l.loaded.at = time.Now()
	_, l.loaded.session = l.zk.Session()
	var reading sync.WaitGroup
	var topics, brokers, clients, addresses error
	reading.Go(func() { topics = l.loadTopics(ctx) })
	reading.Go(func() { brokers = l.loadBrokers(ctx) })
	reading.Go(func() { clients = l.quotas.load(ctx) })
	reading.Go(func() { addresses = l.addresses.load(ctx) })
	reading.Wait()
	return errors.Join(topics, brokers, clients, addresses)
}

// loadTopics reads every topic's settings. What forTopic reads meanwhile stays: it may be of a topic that was created since, of which no notification tells.
func (l *liveConfig) loadTopics(ctx context.Context) error {
	l.mu.Lock()
	clear(l.mu.sure) // replicas may have been taken away between two sessions
	l.mu.Unlock()
	listed, err := l.zk.One(ctx, zkstate.Children(zkstate.EntityTypePath(zkstate.TopicEntity)))
	if err != nil {
		return err
	}
	ops := make([]zkstate.Op, 0, len(listed.Children))
	for _, topic := range listed.Children {
		ops = append(ops, zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, topic)))
	}
	results, err := l.zk.Do(ctx, ops)
	if err != nil {
		return err
	}
	topics := map[string]zkstate.EntityConfig{}
	for i, r := range results {
		if r.Err != nil {
			continue // deleted since it was listed
		}
		c, err := zkstate.DecodeEntityConfig(r.Data)
		if err != nil {
			l.log.WithError(err).Warnf("Topic %s: ignoring its malformed config znode; the previous overrides or the defaults apply", listed.Children[i])
			continue
		}
		l.reportIgnoredOfTopic(listed.Children[i], c)
		topics[listed.Children[i]] = c
	}
	l.mu.Lock()
	for topic, c := range topics {
		if !l.mu.sure[topic] {
			l.mu.topics[topic] = c
		}
	}
	l.mu.reads++
	l.mu.Unlock()
	return nil
}

// loadBrokers reads the settings of this broker and of all.
func (l *liveConfig) loadBrokers(ctx context.Context) error {
	l.mu.Lock()
	before := layers{l.mu.all, l.mu.own}
	l.mu.Unlock()
	all, err := l.readLayer(ctx, zkstate.DefaultEntity, before.all)
	if err != nil {
		return err
	}
	own, err := l.readLayer(ctx, l.brokerID, before.own)
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.mu.all, l.mu.own = all, own
	l.layerLocked()
	l.mu.Unlock()
	return nil
}

// readLayer reads the dynamic settings of a broker, or of all; before is nil at the start. A malformed node stops no start, as it stops none of Kafka's. But it may have meant
// a longer retention than the file's.
func (l *liveConfig) readLayer(ctx context.Context, name string, before zkstate.EntityConfig) (zkstate.EntityConfig, error) {
	c, version, err := l.zk.EntityConfig(ctx, zkstate.BrokerEntity, name)
	switch path := zkstate.EntityPath(zkstate.BrokerEntity, name); {
	case err == nil && version == zkstate.AnyVersion && len(before) > 0:
		// Removing settings leaves their node, so ZooKeeper may have lost its data.
		l.log.Errorf("%s is missing from ZooKeeper; the previous configs stay in effect", path)
		return before, nil
	case !malformed(err):
		return l.readable(c), err
	case before != nil:
		l.log.WithError(err).Errorf("Ignoring malformed %s; the previous configs stay in effect", path)
		return before, nil
	default:
		l.log.WithError(err).Errorf("Ignoring malformed %s; the default retention is unlimited until the znode is fixed", path)
		return zkstate.EntityConfig{"log.retention.ms": "-1", "log.retention.bytes": "-1"}, nil
	}
}

func malformed(err error) bool { return errors.As(err, new(*zkstate.MalformedError)) }

// layers are the dynamic settings of all brokers and of this one.
type layers struct{ all, own zkstate.EntityConfig }

// layerLocked puts in force what is known. A layer that is refused stays as it last held, and does not take the other with it: the file's retention may be far shorter.
func (l *liveConfig) layerLocked() {
	l.reportIgnoredOfBrokers(layers{l.mu.all, l.mu.own})
	for i, try := range []layers{{l.mu.all, l.mu.own}, {l.mu.all, l.mu.inForce.own}, {l.mu.inForce.all, l.mu.own}} {
		v, err := layered(l.mu.static, try.all, try.own)
		if err == nil {
			l.mu.values, l.mu.inForce = v, try
			return
		}
		if i == 0 {
			l.log.WithError(err).Error("Dynamic broker configs conflict with each other or with the static config; the previous per-broker or cluster-wide configs stay in effect")
		}
	}
}

// layered puts the dynamic settings over the file's. Settings that the table refuses are left out: a broker must come up whatever stands in ZooKeeper.
func layered(static *config.Values, all, own zkstate.EntityConfig) (*config.Values, error) {
	set := map[string]string{}
	for _, name := range static.Names() {
		set[name], _ = static.Lookup(name)
	}
	for _, layer := range []zkstate.EntityConfig{all, own} {
		for name, value := range layer {
			if k := config.LookupBroker(name); k != nil && k.Update != config.ReadOnly && k.Check(value) == nil {
				set[name] = value
			}
		}
	}
	return config.New(set)
}

// logsOpened ends the time in which what load has read is good for every log.
func (l *liveConfig) logsOpened() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.opened = true
	clear(l.mu.sure) // a log that was found may be nobody's replica, and then no order tells of its topic's end
}

// forTopic is the configuration of a topic's logs. For its first log it is read from ZooKeeper, whatever is known: that may be of an earlier topic of the name, since a creation sends
// no notification, and only a broker with a replica is ordered to delete.
func (l *liveConfig) forTopic(topic string) commitlog.Config {
	l.mu.Lock()
	own, known := l.mu.topics[topic]
	if known && !l.mu.opened {
		l.mu.sure[topic] = true
	}
	sure, values, reads := l.mu.sure[topic], l.mu.values, l.mu.reads
	l.mu.Unlock()
	if sure {
		return logConfig(values, own)
	}
	ctx, cancel := context.WithTimeout(context.Background(), zkReadTimeout)
	defer cancel()
	c, _, err := l.zk.EntityConfig(ctx, zkstate.TopicEntity, topic)
	if err != nil {
		l.log.WithError(err).Warnf("Topic %s: could not read its configs; retention and compaction are paused until they can be read", topic)
		l.logDeleted(topic, true) // what is known may be an earlier topic's, and must not come into force with the broker's next change
		l.doubt(topic)
		careful := logConfig(values, own)
		careful.CleanupDelete, careful.CleanupCompact = false, false
		return careful
	}
	l.reportIgnoredOfTopic(topic, c)
	l.mu.Lock()
	l.mu.topics[topic], l.mu.sure[topic] = c, true
	overtaken := l.mu.reads != reads // what was just overwritten may be newer
	l.mu.Unlock()
	if overtaken {
		l.doubt(topic)
	}
	return logConfig(values, c)
}

// doubt has a topic's settings read again as if a notification had named it.
func (l *liveConfig) doubt(topic string) {
	l.mu.Lock()
	l.mu.doubtful[topic] = true
	l.mu.Unlock()
	select {
	case l.doubted <- struct{}{}:
	default:
	}
}

func (l *liveConfig) rereadDoubtful(ctx context.Context) (err error) {
	l.mu.Lock()
	topics := l.mu.doubtful
	l.mu.doubtful = map[string]bool{}
	l.mu.Unlock()
	for topic := range topics {
		err = errors.Join(err, l.reread(ctx, zkstate.ConfigChange{Type: zkstate.TopicEntity, Name: topic}))
	}
	return err
}

// logDeleted notes that another topic of the same name may follow. The settings stay while other logs are left, which have to follow changes of the broker's defaults.
func (l *liveConfig) logDeleted(topic string, last bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.mu.sure, topic)
	if last {
		delete(l.mu.topics, topic)
	}
}

// values is the broker's configuration now.
func (l *liveConfig) values() *config.Values {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.values
}

// follow handles notifications until ctx ends. events must hold watch events of the client; it reads the notifications again at each event that can concern them.
func (l *liveConfig) follow(ctx context.Context, events <-chan zkstate.Event) {
	if err := l.sinceStart(ctx); err != nil && ctx.Err() == nil {
		l.log.WithError(err).Warn("Could not read config change notifications at startup")
	}
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-l.doubted:
			err = l.rereadDoubtful(ctx)
		case e, open := <-events:
			if !open {
				return
			}
			switch {
			case e.Kind == zkstate.SessionStarted:
				err = l.startAgain(ctx)
			case e.Kind == zkstate.Connected || e.Path == zkstate.ConfigChangesPath:
				err = l.catchUp(ctx)
			}
		}
		if err != nil && ctx.Err() == nil {
			l.log.WithError(err).Warn("Could not apply config changes; retrying in the next ZooKeeper session")
		}
	}
}

// sinceStart makes up for the time between the start's load and now. Notifications do not cover it when recovering the logs took about as long as they are kept, or when a session
// has ended, which may have cut the reading short.
func (l *liveConfig) sinceStart(ctx context.Context) error {
	if _, session := l.zk.Session(); session != l.loaded.session || time.Since(l.loaded.at) > notify.Retention/2 {
		return l.startAgain(ctx)
	}
	return l.catchUp(ctx)
}

// startAgain reads everything. It goes on to leave the watch whatever fails: without one nothing would be heard for the rest of the session.
func (l *liveConfig) startAgain(ctx context.Context) error {
	return errors.Join(l.reload(ctx), l.catchUp(ctx))
}

// reload reads all configs and applies them, as if a notification had named each that differs.
func (l *liveConfig) reload(ctx context.Context) error {
	before := l.topicOverrides()
	err := l.load(ctx)
	if l.users != nil {
		err = errors.Join(err, l.users.load(ctx))
	}
	l.applyAll() // also after an error: no notification will name the rest again
	values := l.values()
	for topic, c := range l.topicOverrides() {
		if !maps.Equal(c, before[topic]) {
			l.changed(topic, logConfig(values, c))
		}
	}
	return err
}

func (l *liveConfig) topicOverrides() map[string]zkstate.EntityConfig {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.mu.topics)
}

// catchUp reads again what notifications tell of that came since the last time, leaving the next watch.
func (l *liveConfig) catchUp(ctx context.Context) error {
	news, err := l.notified.Next(ctx)
	if errors.Is(err, notify.ErrMissed) {
		l.log.Warnf("Reloading all configs: %s: %v", l.notified.Dir(), err)
		return l.reload(ctx)
	}
	if err != nil {
		return err
	}
	var failures []error
	seen := map[zkstate.ConfigChange]bool{}
	for _, data := range news {
		change, err := zkstate.DecodeConfigChange(data)
		if err != nil {
			l.log.WithError(err).Warnf("Ignoring malformed config change notification %q", data)
			continue
		}
		if !seen[change] {
			seen[change] = true
			failures = append(failures, l.reread(ctx, change))
		}
	}
	return errors.Join(failures...)
}

func (l *liveConfig) reread(ctx context.Context, change zkstate.ConfigChange) error {
	c, _, err := l.zk.EntityConfig(ctx, change.Type, change.Name)
	if err != nil {
		return err
	}
	switch {
	case change.Type == zkstate.TopicEntity && !strings.Contains(change.Name, "/"):
		l.mu.Lock()
		l.mu.topics[change.Name] = c
		l.mu.reads++
		values := l.mu.values
		l.mu.Unlock()
		l.apply(map[string]commitlog.Config{change.Name: logConfig(values, c)})
		l.changed(change.Name, logConfig(values, c))
		l.log.Infof("Topic %s: %s", change.Name, describeTopic(c))
		l.reportIgnoredOfTopic(change.Name, c)
	case change.Type == zkstate.UserEntity || change.Type == zkstate.ClientEntity:
		l.quotas.changed(change, c)
		if change.Type == zkstate.UserEntity && l.users != nil && !strings.Contains(change.Name, "/") {
			l.users.changed(change.Name, c)
		}
	case change.Type == zkstate.IPEntity:
		l.addresses.changed(ctx, change.Name, c)
	case change.Type == zkstate.BrokerEntity && (change.Name == zkstate.DefaultEntity || change.Name == l.brokerID):
		c = l.readable(c)
		l.mu.Lock()
		if change.Name == zkstate.DefaultEntity {
			l.mu.all = c
		} else {
			l.mu.own = c
		}
		l.layerLocked()
		l.mu.Unlock()
		l.applyAll()
		l.log.Infof("Broker %s: %s", change.Name, describeBroker(c))
	}
	return nil
}

// applyAll tells every topic known here, and the rest of the broker, the settings of now.
func (l *liveConfig) applyAll() {
	l.mu.Lock()
	values := l.mu.values
	configs := map[string]commitlog.Config{}
	for topic, c := range l.mu.topics {
		configs[topic] = logConfig(values, c)
	}
	l.mu.Unlock()
	l.apply(configs)
	l.broker(values)
}
