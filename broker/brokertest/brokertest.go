// Package brokertest holds the fixtures that the tests of broker and its internal packages share.
package brokertest

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// Log returns a new logger that discards its output.
func Log() *logrus.Entry {
	log := logrus.New()
	log.SetOutput(io.Discard)
	return logrus.NewEntry(log)
}

// Connect opens a ZooKeeper session that lasts until the test ends.
func Connect(t *testing.T, srv zktest.Server) *zkstate.Client {
	t.Helper()
	zk, err := zkstate.Connect(zkstate.Config{Servers: srv.Addr(), SessionTimeout: 10 * time.Second, ConnectTimeout: 10 * time.Second, Log: Log()})
	require.NoError(t, err)
	t.Cleanup(func() { zk.Close() })
	return zk
}

// Context returns a context that ends after d, or with the test.
func Context(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// WithoutWatches runs the event loop follow without delivering any watch events to it. The returned
// function simulates a reconnect within the same ZooKeeper session, and waits until the loop has
// handled it.
func WithoutWatches(t *testing.T, follow func(context.Context, <-chan zkstate.Event)) (reconnect func()) {
	events, done := make(chan zkstate.Event), make(chan struct{})
	go func() {
		defer close(done)
		follow(t.Context(), events)
	}()
	t.Cleanup(func() { <-done })
	idle := func() { events <- zkstate.Event{Kind: zkstate.Disconnected} }
	idle()
	return func() {
		events <- zkstate.Event{Kind: zkstate.Connected}
		idle()
	}
}

// Purge deletes the children of a znode, as the expiry of change notifications does.
func Purge(t *testing.T, zk *zkstate.Client, dir string) {
	listed, err := zk.One(t.Context(), zkstate.Children(dir))
	require.NoError(t, err)
	for _, name := range listed.Children {
		_, err := zk.One(t.Context(), zkstate.Delete(dir+"/"+name, zkstate.AnyVersion))
		require.NoError(t, err)
	}
}

// OnLog is a logrus hook that runs inside every log call. A test uses it to run code at the point
// where the tested code logs.
type OnLog func()

// Levels implements logrus.Hook.
func (OnLog) Levels() []logrus.Level { return logrus.AllLevels }

// Fire implements logrus.Hook.
func (do OnLog) Fire(*logrus.Entry) error { do(); return nil }
