package broker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/peer"
	"barnabas/internal/base/logging"
	"barnabas/internal/engine/liveness"
	"barnabas/internal/engine/peerclient"
	"barnabas/zkstate"
)

const (
	// A sync may take syncTimeoutFactor times the failure timeout before its disk counts as
	// stalled, because syncing a whole segment takes seconds even on a healthy disk.
	syncTimeoutFactor = 10
	probeVersion      = 8
	withdrawTimeout   = time.Second
)

// failureDetector does the I/O for liveness.Witness: it probes the other brokers, publishes this
// broker's liveness report in ZooKeeper, and reads the other brokers' reports. It writes log
// messages from separate goroutines, since the log file may be on the disk that hangs.
type failureDetector struct {
	b       *Broker
	timeout time.Duration
	probes  *peerclient.Pool
	log     *logrus.Entry

	due             chan struct{} // signals that this broker's report must be published again
	outdated        atomic.Bool   // this broker's metadata may be outdated; see replaced.go
	leaseValidUntil atomic.Pointer[time.Time]

	stopPublishing context.CancelFunc
	publishing     sync.WaitGroup

	mu struct {
		sync.Mutex
		*liveness.Witness
		reports liveness.Reports
	}
}

// newFailureDetector returns nil if failure detection is off.
func (b *Broker) newFailureDetector() *failureDetector {
	timeout := b.values.Millis("barnabas.broker.failure.timeout.ms")
	if timeout == 0 {
		return nil
	}
	w := &failureDetector{b: b, timeout: timeout, log: logging.Part(b.log, "liveness"), due: make(chan struct{}, 1)}
	w.probes = peerclient.NewPool(peerclient.Config{
		BrokerID: b.brokerID, Cluster: b.cluster, Listener: b.values.InterBrokerListener(),
		Timeout: timeout, Security: b.security.InterBroker(), Log: w.log,
	})
	w.mu.Witness = liveness.NewWitness(b.brokerID, timeout)
	w.leaseValidUntil.Store(new(time.Time))
	return w
}

func (w *failureDetector) start() {
	if w == nil {
		return
	}
	b := w.b
	events := b.zk.Subscribe()
	b.background.Go(func() {
		defer events.Close()
		w.readReports(events.C())
	})
	b.background.Go(w.run)
	b.background.Go(w.watchForReplacedLeaders)
	var ctx context.Context
	ctx, w.stopPublishing = context.WithCancel(b.ctx)
	w.publishing.Go(func() { w.publish(ctx) })
}

// withdrawReport deletes this broker's liveness report before the listeners close, so that a
// shutdown is not taken for a failure. If a disk is stalled the report stays: the shutdown will
// hang, and the broker has to remain fenced.
func (w *failureDetector) withdrawReport(ctx context.Context) {
	if w == nil || w.stopPublishing == nil {
		return
	}
	w.stopPublishing()
	w.publishing.Wait()
	w.mu.Lock()
	stalled := len(w.mu.Report().Stalled) > 0
	w.mu.Unlock()
	// If this broker is not registered, another process may own its id and the report.
	if !stalled && w.b.BrokerEpoch() != noBrokerEpoch {
		ctx, cancel := context.WithTimeout(ctx, withdrawTimeout)
		defer cancel()
		// If the deletion fails, the znode still expires with the session.
		_, _ = w.b.zk.One(ctx, zkstate.Delete(liveness.Path(w.b.brokerID), zkstate.AnyVersion))
	}
}

func (w *failureDetector) run() {
	b := w.b
	defer w.probes.Close()
	tick := time.NewTicker(w.mu.TickEvery())
	defer tick.Stop()
	var logged liveness.Report
	for {
		select {
		case <-b.ctx.Done():
			return
		case <-tick.C:
		}
		now, writes, cluster := time.Now(), w.diskWriteStates(), b.cluster.Load()
		w.mu.Lock()
		if liveness.Judge(w.mu.reports, cluster.ControllerID).Fenced(b.brokerID) {
			w.mu.Fenced()
		}
		probe := w.mu.Tick(now, writes, func(id int32) bool { return cluster.Brokers[id] != nil })
		report, steadyFor := w.mu.Report(), w.mu.SteadyFor()
		published, exists := w.mu.reports[b.brokerID]
		w.mu.Unlock()

		w.leaseValidUntil.Store(new(now.Add(steadyFor)))
		for _, to := range probe {
			b.background.Go(func() { w.probe(to) })
		}
		if !exists || !published.Equal(report) {
			select {
			case w.due <- struct{}{}:
			default:
			}
		}
		if before := logged; !before.Equal(report) {
			logged = report
			b.background.Go(func() { w.logChange(before, report) })
		}
	}
}

func (w *failureDetector) diskWriteStates() []liveness.Writes {
	patience := syncTimeoutFactor
	if w.b.values.String("barnabas.flush.policy") == "always" {
		// Under this flush policy each sync is small and every commit waits for one, so a sync gets
		// no more time than a write.
		patience = 1
	}
	var all []liveness.Writes
	for _, dir := range absolutePaths(w.b.values.LogDirs()) {
		writes, syncs := w.b.disks.Progress(dir)
		all = append(all, liveness.Writes{Dir: dir, Pending: writes.Pending, Finished: writes.Finished, Round: writes.Round, Patience: 1},
			liveness.Writes{Dir: dir, Pending: syncs.Pending, Finished: syncs.Finished, Round: syncs.Round, Patience: patience})
	}
	return all
}

// probe checks that a peer responds, by requesting its list of live brokers. That request needs no
// ACL and no disk access.
func (w *failureDetector) probe(to liveness.Peer) {
	b := w.b
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := w.probes.Request(b.ctx, to.ID, req, probeVersion)

	w.mu.Lock()
	if err == nil {
		w.mu.Responded(to, slices.ContainsFunc(resp.(*kmsg.MetadataResponse).Brokers,
			func(alive kmsg.MetadataResponseBroker) bool { return alive.NodeID == b.brokerID }))
	} else {
		w.mu.Failed(to)
	}
	w.mu.Unlock()
	if err != nil && !errors.Is(err, peer.ErrClosed) {
		w.log.WithError(err).Debugf("No response from broker %d", to.ID)
	}
}

// dropConnections closes the connections to brokers that do not respond to probes, which fails the
// requests on them. Those requests are then resent to the new controller or leader without waiting
// for request.timeout.ms.
func (w *failureDetector) dropConnections(silent []liveness.Peer) {
	for _, p := range silent {
		for _, to := range []*peerclient.Pool{w.b.peers, w.b.controlPlanePeers, w.b.txnMarkerPeers, w.b.lagPeers} {
			to.Drop(p.ID)
		}
	}
}

func (w *failureDetector) logChange(before, now liveness.Report) {
	for _, p := range now.Silent {
		if !slices.Contains(before.Silent, p) {
			w.log.Warnf("Broker %d has not responded for %s", p.ID, w.timeout)
		}
	}
	for _, p := range now.UnheardBy {
		if !slices.Contains(before.UnheardBy, p) {
			w.log.Warnf("Broker %d reports that its requests to this broker get no response; check the network between them", p.ID)
		}
	}
	for _, dir := range now.Stalled {
		if !slices.Contains(before.Stalled, dir) {
			w.log.Warnf("Log directory %s is stalled: writes to it hang or take seconds", dir)
		}
	}
	for _, dir := range before.Stalled {
		if !slices.Contains(now.Stalled, dir) {
			w.log.Infof("Log directory %s is no longer stalled", dir)
		}
	}
}

// publish writes this broker's liveness report to ZooKeeper whenever the stored one differs.
func (w *failureDetector) publish(ctx context.Context) {
	b := w.b
	var logged string
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.due:
		}
		if b.BrokerEpoch() == noBrokerEpoch {
			continue
		}
		w.mu.Lock()
		data := w.mu.Report().Encode()
		w.mu.Unlock()
		_, err := b.zk.RegisterEphemeral(ctx, liveness.Path(b.brokerID), data)
		if errors.Is(err, zkstate.ErrNoNode) {
			err = b.zk.CreateRecursive(ctx, liveness.Dir, nil)
		}
		if err == nil || ctx.Err() != nil || errors.Is(err, zkstate.ErrSessionExpired) {
			continue
		}
		if err.Error() != logged {
			logged = err.Error()
			b.background.Go(func() {
				w.log.WithError(err).Errorf("Cannot write %s; until then, a failure of this broker is noticed only when its "+
					"ZooKeeper session expires", liveness.Path(b.brokerID))
			})
		}
		waitFor(ctx, reportAgainAfter)
	}
}

// readReports watches the brokers' liveness reports. During a ZooKeeper outage it keeps the last
// ones, so that probing continues.
func (w *failureDetector) readReports(events <-chan zkstate.Event) {
	ctx := w.b.ctx
	var reports liveness.Reports
	refresh := func(path string) {
		var err error
		reports, err = reports.Refresh(path, func(ops ...zkstate.Op) ([]zkstate.Result, error) { return w.b.zk.Do(ctx, ops) })
		if err != nil {
			w.log.WithError(err).Debug("Cannot read the liveness reports")
			return
		}
		w.mu.Lock()
		w.mu.reports = reports
		w.mu.SetReports(reports)
		w.mu.Unlock()
	}
	refresh(liveness.Dir)
	for {
		select {
		case <-ctx.Done():
			return
		case e, open := <-events:
			switch {
			case !open:
				return
			case e.Kind == zkstate.SessionStarted || e.Kind == zkstate.Connected:
				refresh(liveness.Dir)
			case liveness.Concerns(e.Path):
				refresh(e.Path)
			}
		}
	}
}

// leaseSessions wraps the ZooKeeper client for the coordinators. It reports the session as not
// alive while this broker may have been fenced, which ends the coordinators' leader leases.
type leaseSessions struct {
	*zkstate.Client
	w *failureDetector
}

// Alive implements statetopic.Sessions.
func (s leaseSessions) Alive(sessionNumber int) bool {
	return s.Client.Alive(sessionNumber) && (s.w == nil || !s.w.outdated.Load() && time.Now().Before(*s.w.leaseValidUntil.Load()))
}
