package remoteread

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/broker/commitlog"
	"barnabas/broker/record"
)

func TestASalvageKeepsTheBatchesAfterADamagedOne(t *testing.T) {
	all := history(3, 0, 4, 45, 60, true)
	n := tieredLeader(t, all, 40, func(_ *Config, l *commitlog.Config) { l.IndexInterval = 1000 })
	s, pos := n.store.segments[0], 0
	segment, err := n.store.SegmentAt(n.log, 0)
	require.NoError(t, err)
	salvage := Salvage{Source: n.store, Segment: segment, To: s.End, Epochs: s.epochAt,
		IsDamage: func(err error) bool { return errors.Is(err, ErrCorrupt) }}
	for v, victim := range all[:40] {
		for i := range victim {
			var out bytes.Buffer
			s.data[pos+i] ^= 2
			_, err := salvage.Run(t.Context(), &out)
			s.data[pos+i] ^= 2
			require.NoError(t, err)

			var kept []record.Batch
			next := int64(0)
			for out.Len() > 0 {
				b := record.Batch(out.Next(len(firstEntry(out.Bytes()))))
				require.Equal(t, next, b.BaseOffset())
				if next = b.NextOffset(); b.MaxTimestamp() != record.NoTimestamp { // not a replacement
					require.True(t, bytes.Equal(from(all, b.BaseOffset())[0], b), "batch %d, byte %d", v, i)
					kept = append(kept, b)
				}
			}
			require.Equal(t, s.End, next)
			if inLength := 8 <= i && i < record.Overhead; !inLength {
				require.Equal(t, slices.Concat(all[:v], all[v+1:40]), kept, "batch %d, byte %d", v, i)
			}
		}
		pos += len(victim)
	}
}
