package netserver

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/wire"
)

func TestSuppressedLogLinesAreCounted(t *testing.T) {
	var p logLimiter
	now := time.Unix(1000, 0)
	for range logLimitLines {
		allowed, skipped := p.allow(now)
		require.True(t, allowed)
		require.Zero(t, skipped)
	}
	for range 7 {
		allowed, _ := p.allow(now.Add(logLimitWindow - 1))
		require.False(t, allowed)
	}
	allowed, skipped := p.allow(now.Add(logLimitWindow))
	require.True(t, allowed)
	require.Equal(t, 7, skipped)
}

func TestTheCloseReasonIsLoggedEvenIfTheClientDisconnectsFirst(t *testing.T) {
	log, hook := test.NewNullLogger()
	cfg := testConfig()
	cfg.Log = logrus.NewEntry(log)
	const clients = logLimitLines / 2
	left := make(chan struct{}, clients)
	s := start(t, cfg, handler{
		handle: func(r *wire.Request) {
			response := framed(r.Frame)
			// the client reads the response and disconnects while the sender is blocked
			response.OnSent = func() {
				select {
				case <-left:
				case <-time.After(time.Second): // the sender is the connection's own goroutine
				}
			}
			r.FreeFrame()
			go r.ReplyLast(response, errors.New("that was all"))
		},
		disconnected: func(*wire.Conn) { left <- struct{}{} },
	})
	for range clients {
		c := dial(t, s)
		c.send([]byte("hello"))
		require.Equal(t, "hello", string(c.receive()))
		require.NoError(t, c.Close())
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	require.NoError(t, s.Close(ctx))
	returned := 0
	for _, e := range hook.AllEntries() {
		if err, _ := e.Data[logrus.ErrorKey].(error); err != nil && err.Error() == "that was all" {
			returned++
		}
	}
	require.Equal(t, clients, returned)
}
