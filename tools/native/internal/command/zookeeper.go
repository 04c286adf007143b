package command

import (
	"context"
	"time"

	"barnabas/tools/kafka/connect"
	"barnabas/zkstate"
)

// ZKTree is the cluster's tree in ZooKeeper, for reading.
type ZKTree struct {
	Servers, TLSFile string
	Within           time.Duration // to open the first session
	ZK               *zkstate.Client
}

// MaxConnectTime limits the wait for a ZooKeeper session.
const MaxConnectTime = 10 * time.Second

// Do runs reads, and opens the session first if needed.
func (t *ZKTree) Do(ctx context.Context, ops ...zkstate.Op) (results []zkstate.Result, err error) {
	if t.ZK == nil {
		if t.ZK, err = connect.ReadOnlyZooKeeper(t.Servers, t.TLSFile, t.Within); err != nil {
			return nil, err
		}
	}
	return t.ZK.Do(ctx, ops)
}

func (t *ZKTree) Close() {
	if t.ZK != nil {
		t.ZK.Close()
	}
}
