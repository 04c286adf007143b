package backupstore

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/record"
)

var create = flag.Bool("create", false, "write the fixtures of a new format version; those that exist are never changed")

const (
	fixtures      = "testdata/version-1/"
	fixtureWriter = "abcdefghijklmnop"
)

func openAt(t *testing.T, root string, encrypted bool) *Store {
	properties := map[string]string{"storage.root": root}
	if encrypted {
		properties["encryption.enabled"], properties["encryption.key.pair.id"], properties["encryption.key.pairs"] = "true", "test", "test"
		properties["encryption.key.pairs.test.public.key.file"] = fixtures + "public.pem"
		properties["encryption.key.pairs.test.private.key.file"] = fixtures + "private.pem"
	}
	s, err := Open(properties)
	require.NoError(t, err)
	s.RetryDelay = 0
	return s
}

func openFixture(t *testing.T, name string) *Store {
	return openAt(t, fixtures+name, name == "encrypted")
}

// batchAt returns a batch of two records.
func batchAt(offset int64, epoch int32) []byte {
	builder := record.NewBuilder(record.BuilderOptions{})
	for i := range int64(2) {
		builder.Append(1e12, nil, fmt.Append(nil, "value ", offset+i))
	}
	b, err := builder.Build()
	if err != nil {
		panic(err)
	}
	b.SetBaseOffset(offset)
	b.SetPartitionLeaderEpoch(epoch)
	return b
}

// orders starts within a batch, was truncated to offset 4, and has a batch after the point. prices is compacted.
var (
	wanted = map[string][]byte{
		"orders": slices.Concat(batchAt(2, 0), batchAt(4, 1)),
		"prices": slices.Concat(batchAt(0, 0), batchAt(8, 0)),
	}
	fixturePoint = Point{
		Backup: "backup", ClusterID: "cluster", Number: 7, Time: 1e12, Quiet: true, Sealed: 1, Held: []Spans{{{9, 0}}},
		Topics: []Topic{
			{Name: "orders", ID: "AAAAAAAAAAAAAAAAAAAAAg", Replicas: 3, Epoch: 1, Defaults: map[string]string{"retention.ms": "604800000"},
				Partitions: []Partition{{3, 6, Spans{{1, 3}, {3, 4}}}}},
			{Name: "prices", Replicas: 1, Configs: map[string]string{"cleanup.policy": "compact"}, Partitions: []Partition{{0, 10, Spans{{2, 0}}}}},
		},
		Groups:  []mirrorstate.GroupOffsets{{Group: "billing", Offsets: []mirrorstate.Offset{{Topic: "orders", Offset: 4, Metadata: "note"}}}},
		ACLs:    []ACL{{2, 3, "orders", "User:billing", "*", 3, 3}},
		Quotas:  []Quota{{map[string]*string{"user": new("billing"), "client-id": nil}, map[string]float64{"consumer_byte_rate": 1e6}}},
		Faults:  []Fault{{OfPartition, "prices", 0, "the source compacted it before it was copied"}},
		Objects: Objects{{fixtureWriter, 0, 2}},
	}
)

func writeFixture(t *testing.T, s *Store) {
	extent := func(log LogID, topic string, from int64, epoch int32, offsets ...int64) Content {
		c := Content{Extent: Extent{Log: log, Topic: TopicHash(topic), From: from, Epoch: epoch, Sparse: offsets[0] > from}}
		for _, offset := range offsets {
			b := batchAt(offset, epoch)
			c.To, c.LastCRC, c.Pieces = offset+2, record.Batch(b).CRC(), append(c.Pieces, b)
		}
		return c
	}
	for n, contents := range [][]Content{
		{extent(2, "prices", 0, 0, 0), extent(1, "orders", 0, 0, 0, 2, 4)},
		{extent(3, "orders", 4, 1, 4, 6), extent(2, "prices", 2, 0, 8)},
	} {
		_, err := s.PutData(t.Context(), Object{int64(n), fixtureWriter}.Key(), contents)
		require.NoError(t, err)
	}
	state := State{Backup: "backup", ClusterID: "cluster", Generation: 3, Writer: fixtureWriter, Objects: fixturePoint.Objects,
		Points: []PointName{fixturePoint.Name()}, NextObject: 2, NextPoint: 8}
	require.NoError(t, s.Put(t.Context(), state.Key(), state))
	require.NoError(t, s.Put(t.Context(), fixturePoint.Name().Key(), fixturePoint))
}

// restore returns the batches that Read passes on, also after an error.
func restore(t *testing.T, s *Store) (map[string][]byte, error) {
	p, err := s.Point(t.Context(), fixturePoint.Name())
	if err != nil {
		return nil, err
	}
	got, readings := map[string][]byte{}, []*Reading{}
	for _, topic := range p.Topics {
		readings = append(readings, &Reading{Partition: topic.Partitions[0], Position: topic.Partitions[0].Start, Append: func(batches []byte) error {
			got[topic.Name] = append(got[topic.Name], batches...)
			return nil
		}})
	}
	err = s.Read(t.Context(), p.Objects, readings)
	return got, cmp.Or(err, readings[0].Err, readings[1].Err)
}

func TestFormatVersion1Restores(t *testing.T) {
	for _, name := range []string{"plain", "encrypted"} {
		if *create && os.Mkdir(fixtures+name, 0o755) == nil {
			writeFixture(t, openFixture(t, name))
		}
		s := openFixture(t, name)
		names, err := s.Points(t.Context())
		require.NoError(t, err)
		require.Equal(t, []PointName{fixturePoint.Name()}, names)
		p, err := s.Point(t.Context(), names[0])
		require.NoError(t, err)
		assert.Equal(t, &fixturePoint, p)
		got, err := restore(t, s)
		require.NoError(t, err)
		assert.Equal(t, wanted, got)
		v, err := s.Verify(t.Context(), func(_, _, _ int64) {})
		require.NoError(t, err)
		assert.Equal(t, &Verification{Objects: 3, Bytes: 7 * int64(len(batchAt(0, 0))), Batches: 7, Points: 1}, v)
	}
}

func TestFormatMDSufficesToReadABackup(t *testing.T) {
	for _, name := range []string{"plain", "encrypted"} {
		assert.Equal(t, wanted, readByTheFormat(t, fixtures+name))
		fresh := t.TempDir()
		writeFixture(t, openAt(t, fresh, name == "encrypted"))
		assert.Equal(t, wanted, readByTheFormat(t, fresh))
	}
}
