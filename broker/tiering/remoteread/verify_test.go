package remoteread

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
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
			require.Equal(t, slices.Concat(all[:v], all[v+1:40]), kept, "batch %d, byte %d", v, i)
		}
		pos += len(victim)
	}
}

func TestASalvageDoesNotTakeARecordsValueForABatch(t *testing.T) {
	all := history(3, 1, 4, 45, 60, false)
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(began.UnixMilli(), nil, history(4, 1, 4, 1, 60, false)[0])
	outer, err := builder.Build()
	require.NoError(t, err)
	outer.SetPartitionLeaderEpoch(4)
	n := tieredLeader(t, slices.Insert(slices.Clone(all), 0, outer), 40, func(_ *Config, l *commitlog.Config) { l.IndexInterval = 1000 })
	s := n.store.segments[0]
	segment, err := n.store.SegmentAt(n.log, 0)
	require.NoError(t, err)
	salvage := Salvage{Source: n.store, Segment: segment, To: s.End, Epochs: s.epochAt,
		IsDamage: func(err error) bool { return errors.Is(err, ErrCorrupt) }}

	// Without the length, the CRC finds the next batch. Without both, only the offset index does.
	for _, damagedUpTo := range []int{record.Overhead, crcEnd} {
		clear(s.data[8:damagedUpTo])
		var out bytes.Buffer
		result, err := salvage.Run(t.Context(), &out)
		require.NoError(t, err)
		kept := out.Bytes()[record.HeaderSize:] // after the empty batch
		require.NotEmpty(t, kept)
		require.True(t, bytes.HasSuffix(s.data, kept))
		require.Equal(t, damagedUpTo == record.Overhead, result.Lost == 1)
	}
}

var errUnreadable = errors.New("unreadable")

// partialSource has only size bytes of a segment, and cannot decode the one at position bad.
type partialSource struct {
	Source
	size, bad int64
}

func (p partialSource) Open(ctx context.Context, s Segment, from, to int64) (io.ReadCloser, error) {
	if to > p.size {
		return nil, errUnreadable
	} else if p.bad < from || p.bad >= to {
		return p.Source.Open(ctx, s, from, to)
	}
	body, err := p.Source.Open(ctx, s, from, p.bad)
	return io.NopCloser(io.MultiReader(body, iotest.ErrReader(errUnreadable))), err
}

func TestASalvageKeepsTheBatchesAroundUnreadableBytes(t *testing.T) {
	all := history(3, 0, 4, 45, 60, false)
	n := tieredLeader(t, all, 40, func(_ *Config, l *commitlog.Config) { l.IndexInterval = 1 })
	segment, err := n.store.SegmentAt(n.log, 0)
	require.NoError(t, err)
	lost := func(size, bad int64) int64 {
		result, err := Salvage{Source: partialSource{n.store, size, bad}, Segment: segment, To: segment.End, Epochs: n.store.segments[0].epochAt,
			IsDamage: func(err error) bool { return errors.Is(err, ErrCorrupt) || errors.Is(err, errUnreadable) }}.Run(t.Context(), io.Discard)
		require.NoError(t, err)
		return result.Lost
	}
	var pos int64
	for _, b := range all[:40] {
		require.EqualValues(t, b.Count(), lost(segment.Size, pos+record.HeaderSize), "undecodable at %d", pos)
		for range b {
			require.Equal(t, segment.End-b.BaseOffset(), lost(pos, -1), "truncated to %d", pos)
			pos++
		}
	}
}
