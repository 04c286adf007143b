package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/api"
	"barnabas/broker/commitlog"
	"barnabas/broker/fetcher"
	"barnabas/broker/group"
	"barnabas/broker/internal/detector"
	"barnabas/broker/internal/dynconfig"
	"barnabas/broker/internal/identity"
	"barnabas/broker/internal/isr"
	"barnabas/broker/internal/measure"
	"barnabas/broker/internal/process"
	"barnabas/broker/internal/producerids"
	"barnabas/broker/internal/registrations"
	"barnabas/broker/internal/security"
	"barnabas/broker/internal/shutdown"
	"barnabas/broker/internal/statetopic"
	"barnabas/broker/metadata"
	"barnabas/broker/netserver"
	"barnabas/broker/partition"
	"barnabas/broker/peer"
	"barnabas/broker/quota"
	"barnabas/broker/txn"
	"barnabas/broker/vfs"
	"barnabas/config"
	"barnabas/internal/base/logging"
	"barnabas/internal/engine/peerclient"
	"barnabas/internal/engine/scrub"
	"barnabas/zkstate"
)

const (
	zkReadTimeout = 10 * time.Second
	drainTimeout  = 5 * time.Second // how long Stop waits for responses in flight
	noBrokerEpoch = registrations.NoEpoch
)

// Broker is one running broker.
type Broker struct {
	brokerID  int32
	clusterID string
	values    *config.Values
	zk        *zkstate.Client
	log       *logrus.Entry

	server              *netserver.Server
	connectionRateQuota *quota.Arrivals
	disks               *vfs.Bounded
	logs                *commitlog.Manager
	scrubber            *scrub.Scrubber
	tiered              *tieredStorage // nil: tiered storage is disabled
	fetchers            *fetcher.Manager
	logDirMovers        *fetcher.Movers
	replicas            *partition.Manager
	groups              *group.Coordinator
	producerIDs         *producerids.Allocator
	transactions        *txn.Coordinator
	cluster             *metadata.Cache
	peers               *peerclient.Pool
	// txnMarkerPeers sends transaction markers. It is separate from peers, because a marker waits
	// for replication and blocks its connection meanwhile.
	txnMarkerPeers *peerclient.Pool
	// controlPlanePeers connects over the control plane listener. If there is no such listener, it
	// equals peers.
	controlPlanePeers *peerclient.Pool
	detector          *detector.Detector
	isr               isr.Changer
	configs           *dynconfig.Manager
	features          *registrations.Features
	security          *security.Manager
	registrations     *registrations.Watcher
	consumerGuard     *registrations.ConsumerProtocolGuard // nil if the consumer protocol is disabled
	groupConfigs      *dynconfig.Groups                    // nil if the consumer protocol is disabled
	rebalances        measure.Rebalances
	authorizer        *security.Authorizer // nil: everything is allowed
	tokens            *security.Tokens     // nil: delegation tokens are disabled
	dispatcher        *api.Dispatcher
	jmxPort           int32 // 0 if no JMX port is announced
	collector         *measure.Collector
	// lagPeers sends the requests that measure consumer lag. It is separate, so that a metrics
	// scrape does not delay ISR changes or transaction markers.
	lagPeers *peerclient.Pool

	followerThrottle   partition.Throttle
	logDirMoveThrottle partition.Throttle
	sessionFiles       *identity.SessionFiles
	gate               *startupGate
	allDirsFailed      signal
	registration       struct {
		sync.Mutex
		endpoints []zkstate.Endpoint // as published in ZooKeeper
	}
	fullDirs fullDirBackoff
	process  *process.Sampler
	version  string // the release that the broker reports to tools

	generationWanted chan struct{} // signals runLogDirGenerations to begin a new generation

	internalPartitions *statetopic.PartitionCounts

	epoch atomic.Int64 // broker epoch, noBrokerEpoch while not registered
	state atomic.Int32 // Kafka's BrokerState number, for metrics

	// lastInSyncBrokerEpoch is the last broker epoch in which Ready found this broker in all its
	// ISRs.
	lastInSyncBrokerEpoch atomic.Int64

	ctx            context.Context // cancelled by Stop
	stopBackground context.CancelFunc
	background     sync.WaitGroup
}

// Open determines the broker's identity, opens its logs, and binds its listeners once no previous
// process is registered. Nothing is served before Serve.
func Open(ctx context.Context, v *config.Values, zk *zkstate.Client, log *logrus.Entry) (*Broker, error) {
	if err := refuseKRaft(ctx, zk, log); err != nil {
		return nil, err
	}
	credentials := security.NewCredentials(zk, logging.Part(log, "security"))
	tokens := security.NewTokens(zk, v, logging.Part(log, "security"))
	var id identity.Identity
	err := zk.RetryOnSessionLoss(ctx, "determining the broker id and cluster id", func() (err error) {
		id, err = identity.Establish(ctx, zk, v, vfs.OS)
		return err
	})
	if err != nil {
		return nil, err
	}
	b := &Broker{brokerID: id.BrokerID, clusterID: id.ClusterID, values: v, zk: zk,
		log: log.WithField("broker", id.BrokerID), cluster: metadata.NewCache(), features: registrations.NewFeatures(zk)}
	if v.ConsumerProtocol() {
		b.consumerGuard = registrations.NewConsumerProtocolGuard(zk, b.log)
	}
	b.registrations = registrations.NewWatcher(zk, b.consumerGuard)
	if err := b.loadConfigs(ctx); err != nil {
		return nil, err
	}
	if err := b.openRemoteStorage(ctx); err != nil {
		return nil, err
	}
	if b.security, err = security.New(ctx, b.configs.Values(), credentials, tokens, logging.Part(b.log, "security")); err != nil {
		return nil, err
	}
	if err := b.refuseOlderPeers(ctx); err != nil {
		return nil, err
	}
	b.tokens = tokens
	b.sessionFiles = identity.NewSessionFiles(zk, vfs.OS, id, logging.Part(b.log, "zookeeper"))
	b.gate, b.allDirsFailed, b.generationWanted = newStartupGate(), newSignal(), make(chan struct{}, 1)
	b.ctx, b.stopBackground = context.WithCancel(context.Background())
	b.epoch.Store(noBrokerEpoch)
	b.state.Store(stateStarting)
	if b.authorizer, err = security.NewAuthorizer(ctx, zk, v, logging.Part(b.log, "authorizer")); err != nil {
		return nil, err
	}
	if err := b.openLogs(ctx); err != nil {
		return nil, err
	}
	if b.security.UsesSCRAM() {
		if err := b.readCredentials(ctx); err != nil {
			return nil, errors.Join(err, b.logs.Close())
		}
	}
	if tokens != nil {
		if err := zk.RetryOnSessionLoss(ctx, "reading delegation tokens", func() error { return tokens.Load(ctx) }); err != nil {
			return nil, errors.Join(err, b.logs.Close())
		}
	}
	err = zk.RetryOnSessionLoss(ctx, "waiting for the previous broker registration to expire", func() error {
		return zk.AwaitEphemeralRelease(ctx, zkstate.BrokerIDPath(b.brokerID))
	})
	if err != nil {
		return nil, errors.Join(err, b.logs.Close())
	}
	err = zk.RetryOnSessionLoss(ctx, "reading the internal topics", func() (err error) {
		b.internalPartitions, err = statetopic.ReadPartitionCounts(ctx, zk, v, b.cluster)
		return err
	})
	if err != nil {
		return nil, errors.Join(err, b.logs.Close())
	}
	if err := b.bind(); err != nil {
		return nil, errors.Join(err, b.logs.Close())
	}
	if err := b.connectComponents(); err != nil {
		return nil, errors.Join(err, b.logs.Close(), b.server.Close(ctx))
	}
	if err := b.beginStartupDirGeneration(ctx); err != nil {
		return nil, errors.Join(err, b.Stop(ctx))
	}
	return b, nil
}

// ID returns the broker id.
func (b *Broker) ID() int32 { return b.brokerID }

// ClusterID is the cluster's id.
func (b *Broker) ClusterID() string { return b.clusterID }

// writeMetaProperties stores this broker's identity in the log directories that lack it.
func (b *Broker) writeMetaProperties() error {
	return identity.WriteMeta(b.disks, b.logs.Dirs(), identity.Identity{BrokerID: b.brokerID, ClusterID: b.clusterID})
}

// loadConfigs reads the dynamic configs. It runs before the key stores are loaded, since the
// configs may hold their passwords.
func (b *Broker) loadConfigs(ctx context.Context) error {
	b.configs = dynconfig.New(b.zk, b.values, strconv.Itoa(int(b.brokerID)), logging.Part(b.log, "configuration"))
	if b.values.ConsumerProtocol() {
		b.groupConfigs = dynconfig.NewGroups(b.zk, b.values, logging.Part(b.log, "configuration"))
	}
	b.connectionRateQuota = b.configs.ConnectionQuotas()
	err := b.zk.RetryOnSessionLoss(ctx, "loading dynamic configs", func() error {
		if err := b.configs.Reencrypt(ctx); err != nil {
			return err
		}
		if b.groupConfigs != nil {
			if err := b.groupConfigs.Load(ctx); err != nil {
				return err
			}
		}
		return b.configs.Load(ctx)
	})
	if err != nil {
		return fmt.Errorf("loading dynamic configs: %w", err)
	}
	return nil
}

func (b *Broker) openLogs(ctx context.Context) error {
	v := b.values
	if err := prepareDirs(v.LogDirs()); err != nil {
		return err
	}
	b.logMemoryBudgets()
	b.disks = b.newDisks()
	recorded, err := b.recordedLogDirGeneration(ctx)
	if err != nil {
		return err
	}
	b.logs, err = commitlog.Open(commitlog.ManagerConfig{
		Dirs:                          absolutePaths(v.LogDirs()),
		FS:                            b.disks,
		Default:                       b.configs.DefaultLogConfig(),
		TopicConfig:                   b.configs.LogConfig,
		RecoveryThreadsPerDir:         int(b.configs.Values().Int("num.recovery.threads.per.data.dir")),
		RetentionCheck:                v.Millis("log.retention.check.interval.ms"),
		FlushCheck:                    v.Millis("log.flush.scheduler.interval.ms"),
		CheckpointInterval:            v.Millis("log.flush.offset.checkpoint.interval.ms"),
		StartOffsetCheckpointInterval: v.Millis("log.flush.start.offset.checkpoint.interval.ms"),
		HighWatermarkInterval:         v.Millis("replica.high.watermark.checkpoint.interval.ms"),
		ProducerIDExpiration:          b.configs.Values().Millis("producer.id.expiration.ms"),
		ProducerIDCheck:               v.Millis("producer.id.expiration.check.interval.ms"),
		MaxTransactionTimeout:         v.Millis("transaction.max.timeout.ms"),
		MaxDecompressed:               maxDecompressedBytes(v),
		Cleaner:                       cleanerConfig(b.configs.Values()),
		BrokerEpoch:                   b.BrokerEpoch,
		Now:                           time.Now,
		Log:                           logging.Part(b.log, "log"),
		OnScrub:                       b.repairMetaProperties,
		OnDirFailure:                  b.dirFailed,
		OnLocked:                      func(dirs []commitlog.DirInfo) { b.sessionFiles.ClosePreviousSession(ctx, dirs) },
	})
	if err != nil {
		return err
	}
	partition.SaveDoubts(b.logs, recorded, logging.Part(b.log, "partition"))
	// An unreadable meta.properties fails the startup, because its directory may belong to another
	// broker.
	for _, dir := range b.logs.Dirs() {
		if _, _, err := commitlog.ReadMeta(b.disks, dir.Path); dir.Err == nil && err != nil {
			return errors.Join(err, b.logs.Close())
		}
	}
	if err := errors.Join(b.repairMetaProperties(), b.writeMetaProperties()); err != nil {
		return errors.Join(err, b.logs.Close())
	}
	return nil
}

// readCredentials loads the SCRAM credentials and keeps them current from then on.
func (b *Broker) readCredentials(ctx context.Context) error {
	return b.configs.TrackCredentials(ctx, b.security.Credentials())
}

// maxDecompressedBytes bounds the decompressed size of one batch: well above the largest batch, and
// small compared with the available memory.
func maxDecompressedBytes(v *config.Values) int {
	return int(min(max(64<<20, 20*v.Int("message.max.bytes")), 1<<30))
}

// BetweenBrokers returns the TLS and SASL configuration of inter-broker connections.
func (b *Broker) BetweenBrokers() peer.Security { return b.security.InterBroker() }

// ControlPlane returns the TLS and SASL configuration of the controller's connections to brokers.
func (b *Broker) ControlPlane() peer.Security { return b.security.ControlPlane() }

// rolesChanged tells the coordinators which partitions this broker now leads or follows, and drops
// the cached configs of topics whose replicas were deleted from this broker.
func (b *Broker) rolesChanged(roles []partition.Role) {
	b.notifyCoordinators(roles)
	b.tiered.replicasChanged()
	if !slices.ContainsFunc(roles, func(r partition.Role) bool { return r.Deleted }) {
		return
	}
	left := map[string]bool{}
	for _, l := range b.logs.All() {
		left[l.TP().Topic] = true
	}
	for _, r := range roles {
		if r.Deleted {
			b.configs.LogDeleted(r.TP.Topic, !left[r.TP.Topic])
		}
	}
}

// Stop moves this broker's leaderships to other brokers, closes the connections, and closes the
// logs cleanly.
func (b *Broker) Stop(ctx context.Context) error {
	b.state.Store(stateControlledShutdown)
	if b.values.Bool("controlled.shutdown.enable") && b.registered() {
		b.replicas.BeginShutdown()
		shutdown.Controlled{
			BrokerID:    b.brokerID,
			BrokerEpoch: b.BrokerEpoch,
			Peers:       b.peers,
			Attempts:    b.values.Int("controlled.shutdown.max.retries"),
			Backoff:     b.values.Millis("controlled.shutdown.retry.backoff.ms"),
			Timeout:     b.values.Millis("controller.socket.timeout.ms"),
			Log:         b.log,
		}.Run(ctx)
	}
	b.detector.WithdrawReport(ctx)
	// Close the group coordinator now, while its appends can still complete. Members that wait for
	// a rebalance would otherwise keep their connections open.
	b.groups.Close()
	b.transactions.Close()
	drain, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	b.gate.close()
	err := b.server.Close(drain)
	b.stopBackground()
	if b.dispatcher != nil {
		b.dispatcher.Close()
	}
	b.scrubber.Close()
	b.fetchers.Close()
	b.logDirMovers.Close()
	b.replicas.Close()
	b.tiered.close(b.log, tieringStopTimeout)
	b.isr.Close()
	b.peers.Close()
	b.txnMarkerPeers.Close()
	b.lagPeers.Close()
	b.controlPlanePeers.Close()
	b.background.Wait()
	b.beginShutdownDirGeneration(ctx)
	return errors.Join(err, b.logs.Close())
}
