package compat

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
)

// corrupt changes a byte of the value at an offset, in the first segment of a running broker.
func corrupt(t *testing.T, b *cluster.Broker, topic string, offset int) {
	file, at := filepath.Join(b.Dir, topic+"-0", "00000000000000000000.log"), -1
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		data, err := os.ReadFile(file)
		require.NoError(try, err)
		at = bytes.Index(data, []byte(valueAt(offset)))
		require.Positive(try, at)
	}, "the replica has the record")
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte("V"), int64(at))
	require.NoError(t, err)
}

// checkRepair damages each of two replicas in turn. The other version has the only good copy, and
// its tool starts the scrub.
func (r *roll) checkRepair(t *testing.T) {
	topic := "repaired" + r.suffix
	r.createOn(t, topic, nil, r.controller, r.peer)
	r.produce(t, topic, 0, 10)
	for _, c := range []struct {
		damaged, good *cluster.Broker
		tools         tree
		offset        int
	}{{r.controller, r.peer, r.to, 3}, {r.peer, r.controller, r.from, 6}} {
		corrupt(t, c.damaged, topic, c.offset)
		cluster.Eventually(t, patience, func(try *assert.CollectT) {
			c.tools.scrub(t, try, c.good, fmt.Sprintf("--broker %d --topic %s", c.damaged.ID, topic), 0)
		}, "a scrub leaves no damage")
		assert.Regexp(t, fmt.Sprintf(`Repaired offsets %d to %[1]d of \S*%s-0\S* from broker %d`, c.offset, topic, c.good.ID), c.damaged.LogTail(1<<30))
		r.WaitWhole(t, topic, 1, 2)
	}
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		assert.Empty(try, history.CompareReplicas([]string{r.controller.Dir, r.peer.Dir}, topic+"-0"))
	}, "the replicas are equal")
	r.verifyRecords(t, topic, 10)
}

// leftByScrub is what a broker has stored in its files damage and .scrub, as the tools show it.
type leftByScrub struct {
	damage    damagedRange
	lastScrub lastScrub
}

const lostOffset = 4

// leaveDamage damages the only replica of a partition, on the broker that is restarted last.
func (r *roll) leaveDamage(t *testing.T) (left leftByScrub) {
	topic := "lost" + r.suffix
	r.createOn(t, topic, nil, r.controller)
	r.produce(t, topic, 0, 10)
	corrupt(t, r.controller, topic, lostOffset)
	left = r.reportedDamage(t, r.to)
	assert.Equal(t, []any{r.controller.ID, topic, lostOffset, lostOffset}, []any{left.damage.Broker, left.damage.Topic, left.damage.First, left.damage.Last})
	assert.Equal(t, "complete", left.lastScrub.State)
	require.FileExists(t, filepath.Join(r.controller.Dir, topic+"-0", "damage"))
	return left
}

func (r *roll) reportedDamage(t *testing.T, tools tree) (left leftByScrub) {
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		damage := tools.scrub(t, try, r.controller, "--topic lost"+r.suffix, 5).Damage
		require.Len(try, damage, 1)
		require.True(try, damage[0].NoCopy)
		health := tools.health(t, try, r.controller)
		require.Contains(try, health.summaries("damaged_records_no_copy"), "lost"+r.suffix)
		require.Len(try, health.LastScrubs, 3)
		left = leftByScrub{damage[0], health.LastScrubs[r.controller.ID-1]}
		require.NotEqual(try, "unknown", left.lastScrub.State)
	}, "damage without a good copy is reported")
	return left
}

// checkLeftDamage runs after the swap. The segment has been rewritten without its bad batch, so a
// scrub cannot find the damage again: only the stored record tells it from a gap.
func (r *roll) checkLeftDamage(t *testing.T, left leftByScrub) {
	assert.Equal(t, left, r.reportedDamage(t, r.from))
	topic := "lost" + r.suffix
	skipped := r.from.run(t, []string{"BARNABAS_BOOTSTRAP=" + r.controller.Addr}, "",
		"log", "skip", "--topic", topic, "--partition", "0", "--offsets", fmt.Sprintf("%d-%[1]d", lostOffset), "--yes")
	require.Zero(t, skipped.code, skipped)
	r.verifyRecords(t, topic, 10, lostOffset)
}
