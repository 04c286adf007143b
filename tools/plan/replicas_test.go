package plan

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// rulesFor returns the rules for a goal. Item 0 is the last replica of the first partition. The brokers
// 1, 2, ... have the indexes 0, 1, ...
func rulesFor(t *testing.T, c Cluster, g goal) *replicaRules {
	d, err := newDraft(c, g)
	require.NoError(t, err)
	r := newReplicaRules(d)
	r.items = []replica{{draftPartition: &d.partitions[0], position: len(d.partitions[0].now) - 1}}
	return r
}

func slotsOf(slots ...slot) func(Placed) []slot { return func(Placed) []slot { return slots } }

func TestTheRackRiskOfAReplicaBesideUnknownRacks(t *testing.T) {
	brokers := []Broker{{1, "a"}, {2, "b"}, {3, ""}, {4, "a"}, {5, "b"}, {6, "c"}, {7, ""}}
	for name, c := range map[string]struct {
		was     on
		slots   []slot
		to      int32
		accepts bool
		want    int64
	}{
		"a new rack":                  {was: on{1, 2}, slots: []slot{pinned, vacant}, to: 6},
		"a shared rack":               {was: on{1, 2}, slots: []slot{pinned, vacant}, to: 4, want: sharedRack},
		"an unknown rack":             {was: on{1, 2}, slots: []slot{pinned, vacant}, to: 7, want: sharedRack},
		"one that the operator named": {was: on{1, 2}, slots: []slot{pinned, vacant}, to: 7, accepts: true},
		"one that it is in already":   {was: on{1, 3}, slots: []slot{pinned, movable}, to: 3},
		"two unknown ones differ":     {was: on{3, 7}, slots: []slot{pinned, movable}, to: 7},
		"the only replica":            {was: on{1}, slots: []slot{vacant}, to: 7},
		"beside an unknown rack":      {was: on{3, 1, 2}, slots: []slot{pinned, pinned, vacant}, to: 6, want: possiblySharedRack},
		"in the rack that it had":     {was: on{3, 2}, slots: []slot{pinned, vacant}, to: 5},
		"it leaves the unknown rack":  {was: on{1, 3}, slots: []slot{pinned, movable}, to: 6},
		"another replica leaves it":   {was: on{3, 2}, slots: []slot{vacant, vacant}, to: 6},
		"a lower factor drops it":     {was: on{1, 2, 3}, slots: []slot{pinned, vacant}, to: 6},
	} {
		cluster := Cluster{Brokers: brokers, UnknownRacks: true, Partitions: topicOn(c.was)}
		r := rulesFor(t, cluster, goal{slots: slotsOf(c.slots...), acceptsUnknownRacks: c.accepts})
		assert.Equal(t, c.want, r.rackRisk(r.items[0], int(c.to-1)), name)
	}
}

func TestWhereAReplicaMayGo(t *testing.T) {
	for name, c := range map[string]struct {
		was     on
		slots   []slot
		to      int // an index: 3 is the unlisted broker 9
		allowed bool
	}{
		"a receiver":               {was: on{1}, slots: []slot{vacant}, to: 1, allowed: true},
		"another replica's broker": {was: on{2, 1}, slots: []slot{pinned, vacant}, to: 1},
		"no receiver":              {was: on{1}, slots: []slot{movable}, to: 2},
		"back where it was":        {was: on{3}, slots: []slot{movable}, to: 2, allowed: true},
		"back to a leaving broker": {was: on{3}, slots: []slot{vacant}, to: 2},
		"back to an unlisted one":  {was: on{9}, slots: []slot{movable}, to: 3},
		"a copy in a lower factor": {was: on{1, 3}, slots: []slot{vacant}, to: 1},
	} {
		cluster := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(c.was)}
		r := rulesFor(t, cluster, goal{slots: slotsOf(c.slots...), receives: func(id int32) bool { return id != 3 }})
		r.items[0].now[r.items[0].position] = nowhere
		_, allowed := r.risk(0, nowhere, c.to)
		assert.Equal(t, c.allowed, allowed, name)
	}
}

func TestOnlyCopiesTakeDiskSpaceAndThoseThatDoNotFitCountTwice(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaaa"), Partitions: topicOn(on{1}), Free: map[int32]int64{1: 0, 2: 1e9, 3: 0}}
	r := rulesFor(t, c, goal{slots: slotsOf(movable)})
	disks := func(from, to int) int64 {
		added, allowed := r.risk(0, from, to)
		require.True(t, allowed)
		return added.disks
	}
	assert.EqualValues(t, 1e8, disks(0, 1), "it takes the tenth that is to stay free")
	assert.EqualValues(t, 2e9, disks(0, 2))
	assert.Zero(t, disks(0, 3), "the free space is unknown")
	r.move(0, 0, 2)
	assert.EqualValues(t, -2e9, disks(2, 0), "back on a full disk that has it")
}

func TestACopyCostsItsSizeAndALostLeaderFarLess(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1, 2})}
	r := rulesFor(t, c, goal{slots: slotsOf(movable, movable), counts: noCounts})
	assert.InDelta(t, 1.01, r.presence(r.items[0], 2, 1), 1e-9)
	assert.Zero(t, r.presence(r.items[0], 1, -1))
	assert.InDelta(t, 0.01/64, r.presence(r.items[0], 0, -1), 1e-9)
}

func TestHeirsAreTheChancesOfInheritingALeadership(t *testing.T) {
	const sixth = 1.0 / 6
	for name, c := range map[string]struct {
		was     on
		slots   []slot
		leaders leaderPolicy
		want    [][]float64 // from each broker to each other
	}{
		"any replica may lead": {was: on{1, 2, 3}, slots: []slot{pinned, pinned, pinned}, want: [][]float64{{0, sixth, sixth}, {sixth, 0, sixth}, {sixth, sixth, 0}}},
		"the leader stays":     {was: on{1, 2, 3}, slots: []slot{pinned, pinned, movable}, leaders: noLeaders, want: [][]float64{{0, 0.5, 0.5}, {0, 0, 0}, {0, 0, 0}}},
		"the order stays":      {was: on{1, 2, 3}, slots: []slot{pinned, pinned, pinned}, leaders: noLeaders, want: [][]float64{{0, 1, 0}, {0, 0, 0}, {0, 0, 0}}},
		"a single replica":     {was: on{2}, slots: []slot{pinned}, want: [][]float64{{0, 0, 0}, {0, 1, 0}, {0, 0, 0}}},
	} {
		r := rulesFor(t, Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(c.was)}, goal{slots: slotsOf(c.slots...), leaders: c.leaders})
		assert.Equal(t, c.want, r.heirs, name)
	}
}

func TestReorderingCostsMoreInAPartitionThatWouldNotBeInThePlan(t *testing.T) {
	for name, c := range map[string]struct {
		was, now []int
		from, to int
		want     float64
	}{
		"an unchanged partition": {was: []int{0, 1, 2}, now: []int{0, 1, 2}, from: 1, to: 2, want: 1},
		"back to its position":   {was: []int{0, 1, 2}, now: []int{0, 1, 2}, from: 2, to: 1, want: -1},
		"a reassigned partition": {was: []int{0, 1, 2}, now: []int{0, 1, 3}, from: 1, to: 3, want: 0.25},
		"between two others":     {was: []int{0, 1, 2}, now: []int{0, 2, 3}, from: 2, to: 3},
		"a new position":         {was: []int{0}, now: []int{0, 1, 2}, from: 1, to: 2},
	} {
		r := positionRules{position: 1, items: []*draftPartition{{was: c.was, now: c.now}}}
		assert.Equal(t, c.want, r.price(0, c.from, c.to), name)
	}
}

func TestReplicasThatStayKeepTheirOrderBeforeNewOnes(t *testing.T) {
	p := draftPartition{was: []int{5, 4, 3}, now: []int{3, 0, 5}}
	p.restoreOrder()
	assert.Equal(t, []int{5, 3, 0}, p.now)
}

// searchFor makes the last replica of each partition movable.
func searchFor(t *testing.T, c Cluster, counts weights) (*replicaRules, *search) {
	lastMoves := eachReplica(func(p Placed, i int) slot {
		if i == len(p.Replicas)-1 {
			return movable
		}
		return pinned
	})
	r := rulesFor(t, c, goal{slots: lastMoves, counts: counts})
	r.items = nil
	s := newSearch(r, counts, 1, len(r.ids))
	for i := range r.partitions {
		p := &r.partitions[i]
		r.items = append(r.items, replica{draftPartition: p, position: len(p.now) - 1})
		s.add(0, p.now[len(p.now)-1])
	}
	return r, s
}

func TestRacksAreSeparatedOnlyWhereThatHelps(t *testing.T) {
	r, s := searchFor(t, Cluster{Brokers: brokersIn("aaab"), Partitions: topicOn(on{1, 2}, on{1, 4, 2}, on{4, 2})}, groupsFirst)
	r.separateRacks(s)
	assert.Equal(t, Assignment{partition(0): {1, 4}}, r.changes())
}

func TestBytesAreLevelledPastABrokerThatCannotGiveAnyUp(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaa"), Partitions: topicOn(on{1}, on{2}, on{2})}
	c.Partitions[0].Bytes = 3e9
	r, s := searchFor(t, c, noCounts)
	r.levelBytes(s)
	assert.Equal(t, []int64{3e9, 1e9, 1e9}, r.bytes)
}

func TestAFewBytesAreWorthACopyOnlyIfBytesAreTheGoal(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aa"), Partitions: []Placed{{Partition: partition(0), Replicas: on{1}, Bytes: 4000}}}
	forBytes, _ := searchFor(t, c, noCounts)
	assert.EqualValues(t, 100, forBytes.tolerance)
	forCounts, _ := searchFor(t, c, groupsFirst)
	assert.EqualValues(t, 64<<20, forCounts.tolerance)
}

func TestABrokerShouldNotBeTheOnlyReplicaOfMoreThanItsShare(t *testing.T) {
	r, _ := searchFor(t, Cluster{Brokers: brokersIn("aa"), Partitions: topicOn(on{2}, on{1})}, groupsFirst)
	assert.InDelta(t, 1.01+4, r.presence(r.items[0], 0, 1), 0.001, "a copy, and one partition above the limit")
}

func TestOnlyWhatChangesAnywayGoesFirstAndIsTradedBetweenTopics(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aa"), Partitions: topicOn(on{1})}
	r := rulesFor(t, c, goal{slots: slotsOf(movable)})
	leaders := leaderRules{positionRules: positionRules{items: []*draftPartition{r.items[0].draftPartition}}}
	goesFirst := func(rules steadyRules, broker int) bool {
		place, _ := rules.turn(0, broker)
		return place == 0
	}
	assert.False(t, goesFirst(r, 0), "a replica that stays")
	assert.False(t, goesFirst(&leaders, 0))
	r.move(0, 0, 1)
	assert.True(t, goesFirst(r, 1), "a copy")
	assert.True(t, goesFirst(&leaders, 1))
	assert.True(t, rulesFor(t, c, goal{slots: slotsOf(vacant)}).tradable(0, 0), "a replica that has to go")
}

func TestADraftIsPartialOnlyIfItPlansPartitionsThatItDrops(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aa"), Partitions: topicOn(on{1}, on{2})}
	partial := func(anticipates bool) bool {
		return rulesFor(t, c, goal{slots: slotsOf(movable), anticipates: anticipates}).partial
	}
	assert.False(t, partial(true))
	c.Selected = only(0)
	assert.True(t, partial(true))
	assert.False(t, partial(false))
}

func TestWhatTheGoalsForRacksCountAsARisk(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aaabb"), Partitions: topicOn(on{1, 2})}
	racks := func(r *replicaRules, from, to int) int64 {
		added, _ := r.risk(0, from, to)
		return added.racks
	}
	only := rulesFor(t, c, goal{slots: slotsOf(pinned, movable), racks: onlyImproveRacks})
	assert.Positive(t, racks(only, 1, 2), "a copy within the rack")
	assert.Negative(t, racks(only, 1, 3))

	preserve := rulesFor(t, c, goal{slots: slotsOf(pinned, movable), racks: preserveRacks})
	assert.Zero(t, racks(preserve, 1, 3))
	preserve.move(0, 1, 3)
	assert.Zero(t, racks(preserve, 3, 2), "it is as crowded as at the start")
}

// Four brokers lead 6 partitions each, with a tolerance of one.
func TestABrokerInheritsMoreIfFewAreInOtherRacks(t *testing.T) {
	for racks, limit := range map[string]float64{"abcd": 6/3 + 1, "aabb": 6/2 + 1, "aaab": 6 + 1} {
		c := ring(shape{topics: 1, partitions: 24, factor: 1, brokers: 4}).Cluster
		c.Brokers = brokersIn(racks)
		assert.Equal(t, limit, rulesFor(t, c, goal{slots: slotsOf(pinned)}).heirLimit, racks)
	}
}
