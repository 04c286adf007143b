package partition

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestTheWaitForUnknownLeaderEpochsEndsOnlyIfWritesNeedAFollower(t *testing.T) {
	for _, c := range []struct {
		isr    []int32
		minISR int32
		want   error
	}{
		{[]int32{1}, 1, kerr.KafkaStorageError},
		{[]int32{1}, 2, nil},
		{[]int32{1, 2}, 1, nil},
	} {
		t.Run(fmt.Sprint(c.isr, c.minISR), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newDoubtsWorld(t)
				for range 2 { // offsets 3 and 4 each have a leader epoch and a segment
					require.NoError(t, w.logs.Get(topicA).Roll())
					w.lead(everyReplica, []int32{1})
					require.NoError(t, w.produceAndWait(-1, batch(1, 10)).Err)
				}
				w.config.MinInsync = c.minISR
				w.restart("a-0/00000000000000000003.log", "a-0/leader-epoch-checkpoint")
				w.lead(everyReplica, c.isr)
				_, _, err := w.m.OffsetForLeaderEpoch("a", 0, w.epoch, 1)
				require.ErrorIs(t, err, kerr.KafkaStorageError)

				time.Sleep(time.Minute)
				refill, err := w.logs.Get(topicA).BeginRefill(0)
				require.NoError(t, err)
				defer refill.Close()
				refill.Leave(4, false) // a replica is down
				require.NoError(t, refill.Commit())
				_, _, err = w.m.OffsetForLeaderEpoch("a", 0, w.epoch, 1)
				require.ErrorIs(t, err, c.want)
			})
		})
	}
}
