package node

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config"
	"barnabas/zkstate"
)

func TestAStopEndsTheWaitToRegister(t *testing.T) {
	for name, obstruct := range map[string]func(*restorable, *zkstate.Client) error{
		"another session has the znode": func(r *restorable, zk *zkstate.Client) error {
			_, err := zk.One(r.t.Context(), zkstate.CreateEphemeral(zkstate.BrokerIDPath(1), nil))
			return err
		},
		"ZooKeeper is down": func(r *restorable, _ *zkstate.Client) error {
			r.zk.Stop()
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRestorable(t)
			require.NoError(t, r.stop())
			zk, err := zkstate.Connect(zkstate.Config{Servers: r.zk.Addr(), Log: r.log})
			require.NoError(t, err)
			defer zk.Close()
			v, err := config.New(map[string]string{"broker.id": "1", "listeners": "PLAINTEXT://" + r.addr, "log.dirs": r.dir,
				"zookeeper.connect": r.zk.Addr()})
			require.NoError(t, err)

			stop := make(chan struct{})
			close(stop)
			r.node, err = Start(v, Options{Log: r.log, BeforeRegistration: func() <-chan struct{} {
				_, err := zk.One(t.Context(), zkstate.Get(zkstate.BrokerIDPath(1)))
				assert.ErrorIs(t, err, zkstate.ErrNoNode, "signals must be handled before the znode exists")
				assert.NoError(t, obstruct(r, zk))
				return stop
			}})
			assert.ErrorIs(t, err, context.Canceled)
		})
	}
}
