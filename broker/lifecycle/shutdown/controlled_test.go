package shutdown

import (
	"cmp"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/zkwatch/registrations"
	"barnabas/internal/base/wait"
)

// scriptedCluster is the rest of a cluster, as a function of the time since the shutdown began.
type scriptedCluster struct {
	began                                time.Time
	noZooKeeper, fetches, leavesISRs     bool
	responseTime, leadsUntil, failoverAt time.Duration
	peersRunUntil, sessionEndsAt         time.Duration
}

func (c scriptedCluster) brokerEpoch() int64 {
	if c.sessionEndsAt > 0 && time.Since(c.began) >= c.sessionEndsAt {
		return registrations.NoEpoch
	}
	return 1
}

func (c scriptedCluster) observe() (o Observation) {
	elapsed := time.Since(c.began)
	if !c.noZooKeeper {
		o.ZooKeeperResponses = int64(elapsed)
	}
	if c.fetches {
		o.FollowerFetches = int64(elapsed / time.Second)
	}
	o.RunningPeerResponses = int64(min(elapsed, c.peersRunUntil) / time.Second)
	if c.leavesISRs {
		o.ISRs = 100 - int(elapsed/time.Second)
	}
	if c.failoverAt > 0 && elapsed >= c.failoverAt {
		o.ControllerID = 1
	}
	return o
}

func (c scriptedCluster) RequestController(ctx context.Context, _ kmsg.Request, _ int16) (kmsg.Response, error) {
	if c.observe().ControllerID == 0 && !wait.For(ctx, c.responseTime) {
		return nil, ctx.Err()
	}
	resp := kmsg.NewPtrControlledShutdownResponse()
	if time.Since(c.began) < c.leadsUntil {
		resp.PartitionsRemaining = make([]kmsg.ControlledShutdownResponsePartitionsRemaining, 1)
	}
	return resp, nil
}

func TestAControlledShutdownLastsOnlyWhileItCanSucceed(t *testing.T) {
	const s, forEver = time.Second, time.Hour
	for name, c := range map[string]struct {
		cluster  scriptedCluster
		attempts int64
		takes    time.Duration
		want     error
	}{
		"all peers stop too":            {cluster: scriptedCluster{leadsUntil: forEver}, takes: 3 * s, want: ErrNoSuccessor},
		"and the controller goes first": {cluster: scriptedCluster{leadsUntil: forEver, failoverAt: 2 * s}, takes: 3 * s, want: ErrNoSuccessor},
		"ZooKeeper stops too":           {cluster: scriptedCluster{noZooKeeper: true, fetches: true, responseTime: forEver}, takes: 3 * s, want: ErrNoZooKeeper},
		"only this broker lacks it":     {cluster: scriptedCluster{noZooKeeper: true, leavesISRs: true, responseTime: 20 * s}, takes: 20 * s},
		"a slow controller":             {cluster: scriptedCluster{responseTime: 20 * s}, takes: 20 * s},
		"a follower catches up":         {cluster: scriptedCluster{fetches: true, leadsUntil: 9 * s}, takes: 10 * s},
		"a dead controller is replaced": {cluster: scriptedCluster{responseTime: forEver, failoverAt: s}, takes: s},
		"more retries were asked for":   {cluster: scriptedCluster{leadsUntil: 19 * s}, attempts: 10, takes: 20 * s},

		"ZooKeeper restarts, and the peers run": {
			cluster: scriptedCluster{noZooKeeper: true, peersRunUntil: forEver, responseTime: 14 * s}, takes: 14 * s},
		"for longer than the session timeout": {
			cluster: scriptedCluster{noZooKeeper: true, peersRunUntil: forEver, sessionEndsAt: 18 * s, responseTime: 25 * s}, takes: 25 * s},
		"it stays away for all attempts": {
			cluster: scriptedCluster{noZooKeeper: true, peersRunUntil: forEver, leadsUntil: forEver}, takes: 10 * s, want: ErrNoZooKeeper},
		"the peers stop later": {
			cluster: scriptedCluster{noZooKeeper: true, peersRunUntil: 5 * s, responseTime: forEver}, takes: 8 * s, want: ErrNoZooKeeper},
		"no follower fetches, but the leaders run": {
			cluster: scriptedCluster{peersRunUntil: forEver, leadsUntil: 9 * s}, takes: 10 * s},
		"the session ends between attempts": {
			cluster: scriptedCluster{peersRunUntil: forEver, leadsUntil: forEver, sessionEndsAt: s}, takes: s, want: ErrNoZooKeeper},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.cluster.began = time.Now()
			log, _ := test.NewNullLogger()
			err := Controlled{BrokerEpoch: c.cluster.brokerEpoch, Controller: c.cluster, Observe: c.cluster.observe,
				Attempts: cmp.Or(c.attempts, 3), Backoff: 5 * s, Timeout: 30 * s, Log: logrus.NewEntry(log)}.Run(t.Context())
			assert.Equal(t, c.want, err, name)
			assert.Equal(t, c.takes, time.Since(c.cluster.began), name)
		})
	}
}
