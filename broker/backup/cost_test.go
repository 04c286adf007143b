package backup

import (
	"bytes"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/mirror/restore"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
	"barnabas/tools/workflow/backups"
)

// agedTopics have ten records each. purged had one in each minute, and the source has deleted the others.
var agedTopics = []string{"old", "new", "spread", "purged"}

// agedBackup has a data object and a point for each minute. Only the newest point can be read.
// others is the bytes of other topics in each object.
func agedBackup(t *testing.T, minutes int64, others int) (*backups.Place, *memoryStore) {
	store, memory := newMemoryStore(t)
	a := &archive{store: store}
	a.state = backupstore.State{Writer: "w", Generation: minutes, Objects: backupstore.Objects{{Writer: "w", To: minutes}}, NextObject: minutes, NextPoint: minutes}
	ends, p := make([]int64, len(agedTopics)), backupstore.Point{Objects: a.state.Objects}
	for n := range minutes {
		var contents []backupstore.Content
		for i, has := range []bool{n < 10, n >= minutes-10, n%(minutes/10) == minutes/20, true} {
			if has {
				e := backupstore.Extent{Log: backupstore.LogID(i + 1), From: ends[i], To: ends[i] + 1}
				contents, ends[i] = append(contents, backupstore.Content{Extent: e, Pieces: [][]byte{{byte(i)}}}), e.To
			}
		}
		if others > 0 {
			contents = append(contents, backupstore.Content{Extent: backupstore.Extent{Log: 9, From: n, To: n + 1}, Pieces: [][]byte{make([]byte, others)}})
		}
		_, err := store.PutData(t.Context(), backupstore.Object{Number: n, Writer: "w"}.Key(), contents)
		require.NoError(t, err)
		p.Number, p.Time = n, n*time.Minute.Milliseconds()
		a.state.Points, memory.objects[p.Name().Key()] = append(a.state.Points, p.Name()), []byte{}
	}
	for i, name := range agedTopics {
		p.Topics = append(p.Topics, backupstore.Topic{Name: name,
			Partitions: []backupstore.Partition{{Start: ends[i] - 10, End: ends[i], Spans: backupstore.Spans{{Log: backupstore.LogID(i + 1)}}}}})
	}
	a.state.Points = a.state.Points[:minutes-1]
	require.NoError(t, store.Put(t.Context(), a.state.Key(), a.state))
	require.NoError(t, store.Put(t.Context(), p.Name().Key(), p))
	require.NoError(t, a.locate(t.Context()))
	return &backups.Place{Store: store}, memory
}

// countRequests reads what the commands and a broker do. bench/backup.py counts those of the programs.
func countRequests(t *testing.T, place *backups.Place, memory *memoryStore) map[string]int {
	ctx, counts := t.Context(), map[string]int{}
	memory.requests = 0
	catalog, err := place.Catalog(ctx)
	require.NoError(t, err)
	require.NoError(t, catalog.StateErr)
	p, err := place.LatestPoint(ctx, catalog.Points)
	require.NoError(t, err)
	_, err = place.Writers(ctx)
	require.NoError(t, err)
	counts["status"] = memory.requests
	for i, topic := range p.Topics {
		memory.requests = counts["status"]
		_, err := restore.ReadSource(ctx, place.Store, mirrorstate.Backup{Point: p.Name().String()})
		require.NoError(t, err)
		var got []byte
		r := &backupstore.Reading{Partition: topic.Partitions[0], Position: topic.Partitions[0].Start, Append: func(b []byte) error {
			got = append(got, b...)
			return nil
		}}
		require.NoError(t, place.Read(ctx, p.Objects, []*backupstore.Reading{r}))
		require.NoError(t, r.Err)
		require.Equal(t, bytes.Repeat([]byte{byte(i)}, 10), got)
		counts[topic.Name] = memory.requests
	}
	return counts
}

func TestRequestsDoNotFollowTheAgeOfABackup(t *testing.T) {
	var plain, locked []map[string]int
	for _, minutes := range []int64{3 * 1440, 30*1440 + backupstore.Fanout - 1} {
		place, memory := agedBackup(t, minutes, 200)
		plain = append(plain, countRequests(t, place, memory))
		for n := range minutes {
			memory.objects[(&backupstore.State{Writer: "w", Generation: n}).Key()] = []byte{}
		}
		locked = append(locked, countRequests(t, place, memory))
	}
	for _, counts := range [][]map[string]int{plain, locked} {
		t.Log(counts)
		for name, n := range counts[1] {
			assert.Less(t, n, 200, name)
			assert.LessOrEqual(t, n, 2*counts[0][name], name)
		}
	}
}

func TestARestoreNeedsNoLocator(t *testing.T) {
	place, memory := agedBackup(t, 100, 200)
	for key, intact := range maps.Clone(memory.objects) {
		if name, found := strings.CutPrefix(key, backupstore.LocatorsFolder); found {
			delete(memory.objects, key)
			countRequests(t, place, memory)
			memory.objects[key] = intact[1:]
			countRequests(t, place, memory)
			wrong := backupstore.Locator{Number: backupstore.NumberOf(name), Logs: map[backupstore.LogID][]backupstore.Block{3: {{To: 96, End: 10}}}}
			require.NoError(t, place.Put(t.Context(), key, wrong))
			countRequests(t, place, memory)
			memory.objects[key] = intact
		}
	}
}

func TestARestoreOfMostBytesTakesOneRequestForEachObject(t *testing.T) {
	place, memory := agedBackup(t, 512, 0)
	r := &backupstore.Reading{Partition: backupstore.Partition{End: 512, Spans: backupstore.Spans{{Log: 4}}}, Append: func([]byte) error { return nil }}
	memory.requests = 0
	require.NoError(t, place.Read(t.Context(), backupstore.Objects{{Writer: "w", To: 512}}, []*backupstore.Reading{r}))
	require.NoError(t, r.Err)
	assert.Equal(t, 512+4, memory.requests, "with a listing, a locator, and the first object's index")
}
