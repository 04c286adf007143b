package backups

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
)

func TestAnOptionThatIsLeftOutKeepsItsValue(t *testing.T) {
	stored := backupstore.Options{IntervalMs: 600000, RetentionMs: (30 * day).Milliseconds(),
		Scope: backupstore.Scope{Topics: mirrorstate.Selection{Include: []string{".*", "__own"}, Exclude: []string{"erased"}}, NoACLs: true}}
	run := func(once bool, given ...string) Job {
		j := Job{Once: once, Interval: time.Minute, Retention: 7 * day}
		j.Topics.Include = []string{"orders"}
		j.Recall(stored, func(option string) bool { return slices.Contains(given, option) })
		return j
	}
	assert.Equal(t, Job{Once: true, Interval: 10 * time.Minute, Retention: 30 * day, Topics: stored.Scope.Topics, NoACLs: true, Remembered: stored.Scope,
		Recalled: "--retention 30d --interval 10m --match '.*' --match '__own' --exclude-topic 'erased' --no-acls"}, run(true))
	assert.Equal(t, 7*day, run(true, "retention").Retention)
	assert.False(t, run(false, "no-acls").Remembered.NoACLs)
	assert.Equal(t, []string{"orders"}, run(false, "topic").Remembered.Topics.Include)
	assert.Equal(t, mirrorstate.Selection{Include: []string{"orders"}}, run(true, "topic").Topics)
	assert.Equal(t, []string{".*", "__own", "orders"}, run(true, "topic").Remembered.Topics.Include)
}

func TestOptionsAreFoundInAnOldOrDamagedBackup(t *testing.T) {
	c := &Catalog{Points: []backupstore.PointName{{Time: time.Now().Add(-29 * day)}, {Time: time.Now()}}}
	assert.Equal(t, "--retention 30d", OptionsText(c.Options(&backupstore.Point{})))
	assert.Equal(t, "--retention 90d", OptionsText(c.Options(&backupstore.Point{Options: backupstore.Options{RetentionMs: (90 * day).Milliseconds()}})))
	c.State.RetentionMs, c.State.Cursors = 3600000, []byte(`{"selection":{"include":["orders"]}}`)
	assert.Equal(t, "--retention 1h --match 'orders'", OptionsText(c.Options(nil)))
	c.State.Unlisted = []backupstore.Unlisted{{Topic: "ledger"}}
	assert.Equal(t, "--retention 1h --match '.*' --match 'orders'", OptionsText(c.Options(nil)))

	p, err := Open("../../../internal/storage/backupstore/testdata/version-1/encrypted", nil)
	require.NoError(t, err)
	_, err = p.Options(t.Context())
	assert.ErrorContains(t, err, "it is encrypted")
}

func TestAnInconsistentPointNamesAConsistentOne(t *testing.T) {
	c, points := &Catalog{}, []*backupstore.Point{{Quiet: true, Users: map[string][]string{}}, {Number: 1, Time: 60000}, {Number: 2, Time: 120000}}
	assert.Contains(t, c.Notes(points[2])[0], "No earlier point is known")
	for _, p := range points {
		c.Points, c.State.Consistency = append(c.Points, p.Name()), c.State.Consistency.With(p)
	}
	assert.Empty(t, c.Notes(points[0]))
	assert.Contains(t, c.Notes(points[2])[0], "--at "+points[0].Name().String())
}
