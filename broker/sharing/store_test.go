package sharing

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/record"
)

// stalledTopic leaves it to the test to end an append.
type stalledTopic chan func(int64, error)

func (s stalledTopic) Append(_ int32, _ []byte, _ coordinator.Terms, done func(int64, error)) {
	s <- done
}

func (stalledTopic) Began(int32)                         {}
func (stalledTopic) Ended(int32)                         {}
func (stalledTopic) Leads(int32) bool                    { return true }
func (stalledTopic) Confirm(context.Context, int32) bool { return true }
func (stalledTopic) Replaced(int32) bool                 { return false }

func (stalledTopic) Read(context.Context, int32, func(record.Entry)) error { return nil }

func TestAStopDoesNotWaitForFollowersOfTheStateTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logger, _ := test.NewNullLogger()
		topic := make(stalledTopic)
		store := NewStore(StoreConfig{Topic: topic, Partitions: func() (int32, bool) { return 1, true }, PruneInterval: time.Hour, Log: logrus.NewEntry(logger)})
		service := New(Config{Store: store})
		store.shell.Lead(0, 1)
		synctest.Wait()
		var err error
		store.serve(&sharestate.Operation{Action: sharestate.Create}, func(r sharestate.Result) { err = r.Err })
		endAppend := <-topic
		service.Close()
		endAppend(0, kerr.NotLeaderForPartition)
		store.Close()
		require.ErrorIs(t, err, kerr.NotLeaderForPartition)
	})
}
