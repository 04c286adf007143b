package backup

import (
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/integration/s3"
	"barnabas/internal/storage/backupstore"
	"barnabas/internal/storage/record"
)

// killer kills processes at a request to a store, in front of which every tenth request fails.
type killer struct {
	archive
	server *s3.Server
	proxy  *s3.Proxy
	left   atomic.Int64 // requests until due is signalled
	due    chan struct{}
	faults atomic.Int64
	// history has all batches that the source has had, except the compacted ones.
	history map[place][]record.Batch
}

var faults = []s3.Fault{s3.Drop, s3.DropResponse, s3.Delay, s3.Throttle, s3.Truncate, s3.Garble, s3.Garble}

func (k *killer) choose(r *http.Request) s3.Fault {
	if k.left.Add(-1) == 0 {
		k.due <- struct{}{}
		return s3.Delay // so that it takes effect after the kill
	}
	if mathrand.N(10) > 0 {
		return s3.Pass
	}
	k.faults.Add(1)
	return faults[mathrand.N(len(faults))]
}

// await returns at one of the next requests, or after a time. It returns false if the process has ended.
func (k *killer) await(p *process, requests int64, limit time.Duration) bool {
	k.left.Store(1 + mathrand.N(requests))
	select {
	case <-k.due:
		return true
	case <-time.After(limit):
	case <-p.ended:
	}
	if k.left.Swap(0) <= 0 {
		<-k.due
	}
	return p.running()
}

func startKiller(t *testing.T) *killer {
	k := &killer{server: s3.Start(t), due: make(chan struct{}, 1), history: map[place][]record.Batch{}}
	k.proxy = s3.NewProxy(t, k.server.URL)
	properties := map[string]string{"storage.s3.endpoint.url": k.proxy.URL, "storage.s3.region": s3.Region, "storage.s3.path.style.access.enabled": "true",
		"storage.aws.access.key.id": s3.AccessKey, "storage.aws.secret.access.key": s3.SecretKey, "storage.s3.multipart.upload.part.size": "5242880"}
	file := writeProperties(t, properties)
	properties["storage.s3.endpoint.url"], properties["storage.s3.bucket.name"], properties["key.prefix"] = k.server.URL, s3.Bucket, "east/"
	store, err := backupstore.Open(properties)
	require.NoError(t, err)
	t.Cleanup(store.Close)
	k.archive = archive{t, []string{"s3://" + s3.Bucket + "/east", "--store-config", file}, store}
	return k
}

func TestKillsOfTheBackupAndOfTheRestore(t *testing.T) {
	t.Parallel()
	kills := 3
	if lane.All() {
		kills = 100
	}
	k := startKiller(t)
	east := startSource(t, "barnabas")
	east.createTopic("bulk", 1)
	load := east.startLoad()
	k.proxy.Set(k.choose)
	k.killBackups(east, kills)
	load.stop()

	// The next writer removes what the others have left, once their late requests have arrived.
	k.proxy.Set(nil)
	k.proxy.Drain()
	k.start(east, "run", "--once", "--interval", "200ms", "--retention", k.retention(kills)).exits(0)
	k.requireNoLeftovers()
	last := k.remember(east) // after the last point, since the cleaner is still running
	east.Brokers[0].Kill(t)

	west, points := startEmpty(t, 2), k.listed()
	k.proxy.Set(k.choose)
	restores := 0
	for left := kills; left > 0 || restores < len(points); restores++ {
		var name backupstore.PointName
		require.NoError(t, name.UnmarshalText([]byte(points[restores%len(points)])))
		suffix := fmt.Sprint(".", restores)
		left -= k.killRestore(west, name, suffix, min(left, 5))
		k.requirePoint(west, name, suffix, load.prices, last.logs[prices])
	}
	t.Logf("%d kills each, %d faults, %d points stored, %d listed, %d restores", kills, k.faults.Load(), k.points()[len(points)-1].Number+1, len(points), restores)
}

// retention is short enough for points to expire, and for objects to be collected.
func (*killer) retention(kills int) string { return fmt.Sprint(min(200*kills, 12000), "ms") }

func (k *killer) killBackups(east *site, kills int) {
	for i := range kills {
		if i%20 == 0 { // enough for a multipart upload
			var bulk []*kgo.Record
			for range 12 {
				bulk = append(bulk, &kgo.Record{Topic: "bulk", Value: make([]byte, 512<<10)})
				rand.Read(bulk[len(bulk)-1].Value)
			}
			cluster.Produce(k.t, east.client, bulk...)
		}
		writer := k.start(east, "run", "--interval", "200ms", "--retention", k.retention(kills))
		if i%10 == 2 {
			p := k.awaitPoint(writer)
			k.remember(east)
			for _, topic := range []string{"bulk", "events"} {
				east.deleteRecords(place{topic, 0}, p.Topic(topic).Partitions[0].End-1)
			}
		}
		require.True(k.t, k.await(writer, 70, patience), writer.output())
		writer.kill()
		if len(k.points()) > 0 {
			k.verify()
		}
	}
}

func (k *killer) remember(east *site) snapshot {
	now := east.snapshot()
	for at, l := range now.logs {
		k.history[at] = append(slices.DeleteFunc(k.history[at], func(b record.Batch) bool { return b.LastOffset() >= l.start }), l.batches...)
	}
	return now
}

// requireNoLeftovers compares the bucket with what the state lists, and finds offsets that are stored twice.
func (k *killer) requireNoLeftovers() {
	ctx := lane.Patience(k.t)
	k.verify()
	state, err := k.store.State(ctx)
	require.NoError(k.t, err)
	want, ends := []string{"east/" + state.Key()}, map[backupstore.LogID]int64{}
	for _, p := range state.Points {
		want = append(want, "east/"+p.Key())
	}
	for o, x := range k.store.Indexes(ctx, state.Objects.From(0)) {
		require.NoError(k.t, x.Err)
		want = append(want, "east/"+o.Key())
		for _, e := range x.Extents {
			require.GreaterOrEqual(k.t, e.From, ends[e.Log], "stored twice")
			ends[e.Log] = e.To
		}
	}
	keys := k.server.Keys(k.t, "")
	for n := int64(backupstore.Fanout); n <= state.NextObject; n += backupstore.Fanout {
		// The last checkpoint may add an object after the locators were stored and swept.
		key, recent := "east/"+backupstore.LocatorKey(n), n+backupstore.Fanout >= state.NextObject
		if recent && slices.Contains(keys, key) || !recent && state.Objects.NeedLocator(n) {
			want = append(want, key)
		}
	}
	require.ElementsMatch(k.t, want, keys)
	require.Empty(k.t, k.server.Unfinished(k.t))
}

// killRestore kills the command or a broker up to some times, and then lets the command finish.
func (k *killer) killRestore(west *site, name backupstore.PointName, suffix string, most int) (kills int) {
	restore := func() *process {
		return k.start(west, "restore", "--at", name.String(), "--suffix", suffix, "--allow-incomplete", "--allow-inconsistent", "--yes")
	}
	for ; kills < most; kills++ {
		p := restore()
		if !k.await(p, 150, mathrand.N(3*time.Second)) {
			p.exits(0)
			return kills
		}
		if kills%2 == 1 {
			b := west.Brokers[mathrand.N(2)]
			west.crash(b)
			west.restart(b)
			west.WaitTogether(k.t)
		}
		p.kill()
	}
	restore().exits(0)
	return kills
}

func (k *killer) requirePoint(west *site, name backupstore.PointName, suffix string, written map[int64]entry, compacted log) {
	p, err := k.store.Point(lane.Patience(k.t), name)
	require.NoError(k.t, err)
	got := west.snapshot(suffix)
	require.Len(k.t, p.Topics, 4)
	for _, topic := range p.Topics {
		for i, partition := range topic.Partitions {
			at := place{topic.Name, int32(i)}
			l := got.logs[at].withoutPromotion()
			require.Equal(k.t, [2]int64{partition.Start, partition.End}, [2]int64{l.start, l.end}, "%v of %s", at, name)
			if at != prices {
				west.requireBatches(at, l, k.history[at])
			} else if !slices.ContainsFunc(p.Faults, func(f backupstore.Fault) bool { return f.Topic == "prices" }) {
				west.requireEntries(l, written, compacted)
			}
		}
	}
	require.Equal(k.t, map[place]int64{{"orders", 0}: p.Groups[0].Offsets[0].Offset}, got.groups["billing"])
}
