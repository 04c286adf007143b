package group

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/coordinator/footprint"
	"barnabas/broker/group/consumergroup"
	"barnabas/integration/lane"
	"barnabas/internal/storage/record"
)

// The tests in this file measure the heap, so they must not run in parallel with others.

const manyGroups = 1500

func heapBytes() (live, allocated int64) {
	runtime.GC()
	runtime.GC() // empties the sync.Pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc), int64(m.TotalAlloc)
}

// releaseCore drops the harness's core, and returns the heap that it took.
func (d *harness) releaseCore() int64 {
	with, _ := heapBytes()
	d.core = NewCore(d.core.cfg)
	without, _ := heapBytes()
	runtime.KeepAlive(d)
	return with - without
}

func leakedName(i int) string { return fmt.Sprintf("report-job-%012d", i) }

// useClassicGroup lets a member with an id of the usual length join a group and commit one offset.
func (d *harness) useClassicGroup(name string, leave bool) {
	req := joinRequest(name, "", "t")
	req.ClientID, req.SessionTimeoutMs = strings.Repeat("c", 44), 1<<30
	j := d.join(req)
	d.advanceClock(3000)
	id, generation := j.value.MemberID, j.value.Generation
	require.NoError(d.t, d.sync(name, generation, id, Assignment{id, make([]byte, 30)}).value.Err)
	commit := commitOne(name, generation, id, "t", 1)
	require.NoError(d.t, d.commit(commit).value.Errs[0])
	if leave {
		require.NoError(d.t, d.leave(name, id))
	}
}

func (d *harness) useConsumerGroup(name string, leave bool) {
	id := fmt.Sprintf("%022d", d.next)
	beat := func(epoch int32) consumergroup.Response {
		var r futureResponse[consumergroup.Response]
		req := &consumergroup.Request{Group: name, MemberID: id, Epoch: epoch, RebalanceTimeoutMs: 1000, Topics: []string{"t"}, Owned: []consumergroup.Partition{}}
		d.core.consumerHeartbeat(d.nowMs, req, r.take)
		d.runEffects()
		require.NoError(d.t, r.value.Err)
		return *r.value
	}
	epoch := beat(consumergroup.JoinEpoch).Epoch
	require.NoError(d.t, d.commit(commitOne(name, epoch, id, "t", 1)).value.Errs[0])
	if leave {
		beat(-1)
	}
}

var groupKinds = []struct {
	name    string
	use     func(d *harness, name string)
	members int64
	// The limits for one group while it is in the coordinator that served it, and after a load.
	maxUsed, maxLoaded int64
}{
	{"abandoned classic", func(d *harness, name string) { d.useClassicGroup(name, true) }, 0, 1100, 550},
	{"only offsets", func(d *harness, name string) { d.commit(commitOne(name, -1, "", "t", 1)) }, 0, 950, 550},
	{"abandoned consumer", func(d *harness, name string) { d.useConsumerGroup(name, true) }, 0, 1900, 1350},
	{"classic with a member", func(d *harness, name string) { d.useClassicGroup(name, false) }, 1, 4000, 3000},
	{"consumer with a member", func(d *harness, name string) { d.useConsumerGroup(name, false) }, 1, 6000, 5000},
}

func TestTheFootprintIsCloseToTheHeap(t *testing.T) {
	for _, kind := range groupKinds {
		t.Run(kind.name, func(t *testing.T) {
			d := newConsumerHarness(t)
			for i := range manyGroups {
				kind.use(d, leakedName(i))
			}
			check := func(when string, limit int64) {
				for i := range manyGroups {
					d.core.history(d.nowMs, leakedName(i)) // as a scrape does
				}
				all := d.core.footprint()
				assert.Equal(t, recount(d.core), all)
				assert.Equal(t, []int64{manyGroups, manyGroups, kind.members * manyGroups}, []int64{all.Groups.Count, all.Offsets.Count, all.Members.Count})
				assert.Len(t, d.core.active, int(kind.members*manyGroups), "only groups with members are visited")
				heap := d.releaseCore()
				t.Logf("%s: %d bytes a group, estimated at %d", when, heap/manyGroups, all.Bytes()/manyGroups)
				assert.LessOrEqual(t, heap/manyGroups, limit, when)
				assert.InEpsilon(t, heap, all.Bytes(), 0.33, when)
			}
			check("used", kind.maxUsed)
			d.restart()
			check("loaded", kind.maxLoaded)
		})
	}
}

// All that a load allocates is an upper bound of its peak, whenever the garbage is collected.
func TestALoadAllocatesLittleMoreThanItKeeps(t *testing.T) {
	lane.SkipUnlessOptimized(t)
	d := newHarness(t, harnessConfig())
	for i := range manyGroups {
		d.useClassicGroup(leakedName(i), true)
	}
	d.releaseCore()
	_, before := heapBytes()
	l := NewLoader(record.Limits{})
	for _, batch := range d.log {
		l.Add(record.Entry(batch))
	}
	d.core.Loaded(d.nowMs, l)
	_, after := heapBytes()
	require.Len(t, d.core.groups, manyGroups)
	live := d.releaseCore()
	t.Logf("allocated %d bytes a group, and kept %d", (after-before)/manyGroups, live/manyGroups)
	assert.LessOrEqual(t, float64(after-before), 1.3*float64(live))
}

func TestRemovedGroupsLeaveNoMemory(t *testing.T) {
	for name, remove := range map[string]func(d *harness){
		"deleted": func(d *harness) {
			for i := range manyGroups {
				require.NoError(t, d.deleteGroup(leakedName(i)))
			}
		},
		"expired": func(d *harness) { d.core.Expire(d.nowMs + harnessConfig().OffsetsRetentionMs) },
	} {
		d := newHarness(t, harnessConfig())
		for i := range manyGroups {
			d.useClassicGroup(leakedName(i), true)
		}
		remove(d)
		d.runEffects()
		assert.Zero(t, d.core.footprint(), name)
		assert.Less(t, d.releaseCore(), int64(20*manyGroups), name)
		d.restart()
		assert.Less(t, d.releaseCore(), int64(20*manyGroups), name+", and loaded")
	}
}

// recount adds up the footprint of every group.
func recount(c *Core) (total footprint.Groups) {
	for _, g := range c.groups {
		g.addFootprint(&total, 1)
	}
	return total
}
