package compat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// Before each swap, the running version creates a mirror. All mirrors go on copying through the
// restarts, and then the next version promotes one of the two topics of that mirror.
func TestAMirrorIsContinuedAndPromotedAfterASwap(t *testing.T) {
	eachReleaseWith(t, []string{"barnabas_mirror_lag_records"}, func(t *testing.T, old *release, current tree) {
		source, target := startSmallCluster(t, old.tree, 1), startSmallCluster(t, old.tree, 2)
		mirrored := map[string]int{} // the end offset of each topic
		copyMore := func() {
			for topic, end := range mirrored {
				source.produce(t, topic, end, end+3)
				source.commit(t, topic, end+2)
				mirrored[topic] += 3
			}
			for topic, end := range mirrored {
				target.verifyCopy(t, topic, end)
				refused := newClient(t, target.Seeds()).ProduceSync(lane.Patience(t), &kgo.Record{Topic: topic})
				require.ErrorIs(t, refused.FirstErr(), kerr.InvalidTopicException, "a write to the copy of %s", topic)
			}
		}

		var promoted []string
		for i, s := range old.swaps(current) {
			name := fmt.Sprint("mirror", i)
			stays, leaves := name+"-stays", name+"-leaves"
			for _, topic := range []string{stays, leaves} {
				source.createOn(t, topic, []string{override}, source.Brokers...)
				mirrored[topic] = 0
			}
			file := filepath.Join(t.TempDir(), "mirror.yaml")
			text := fmt.Appendf(nil, "name: %s\nsource: {bootstrap-server: '%s'}\ntopics: ['%[1]s-.*']\nreplication-factor: 2\n", name, source.Bootstrap())
			require.NoError(t, os.WriteFile(file, text, 0o600))
			target.must(t, s.from, "mirror", "create", file)
			copyMore()
			target.swapBrokers(t, old, s.to, copyMore)
			target.compareJSON(t, old, current, "mirror", "list")
			target.compareJSON(t, old, current, "mirror", "status", name)

			target.must(t, s.to, "mirror", "promote", name, "--topic", leaves, "--yes")
			target.verifyCopy(t, leaves, mirrored[leaves])
			delete(mirrored, leaves)
			promoted = append(promoted, leaves)
			for _, topic := range promoted {
				cluster.Produce(t, newClient(t, target.Seeds()), &kgo.Record{Topic: topic})
			}
		}
	})
}

// Release 1.1.0 stops a partition whose records were purged before it copied them. After the
// upgrade that partition goes on without a command, and the release's mirror can have a drill.
func TestAMirrorThatMissedPurgedRecordsGoesOnAfterAnUpgrade(t *testing.T) {
	eachReleaseWith(t, []string{"barnabas_mirror_lag_records"}, func(t *testing.T, old *release, current tree) {
		source, target := startSmallCluster(t, old.tree, 1), startSmallCluster(t, old.tree, 1)
		source.createOn(t, "orders", []string{override}, source.Brokers...)
		source.produce(t, "orders", 0, 2)
		source.commit(t, "orders", 1)
		file := filepath.Join(t.TempDir(), "mirror.yaml")
		text := fmt.Appendf(nil, "name: east\nsource: {bootstrap-server: '%s'}\ntopics: [orders]\n", source.Bootstrap())
		require.NoError(t, os.WriteFile(file, text, 0o600))
		target.must(t, old.tree, "mirror", "create", file)
		target.verifyCopy(t, "orders", 2)

		b := target.Brokers[0]
		b.Stop(t)
		source.produce(t, "orders", 2, 5)
		source.commit(t, "orders", 4)
		var read kadm.Offsets
		read.AddOffset("orders", 0, 4, -1)
		purged, err := source.admin().DeleteRecords(lane.Patience(t), read)
		require.NoError(t, errors.Join(err, purged.Error()))
		awaitStatus := func(version tree, codes ...int) {
			cluster.Eventually(t, patience, func(try *assert.CollectT) { version.tool(t, try, b, "mirror status", new(any), codes...) })
		}
		startAs(t, b, old.tree)
		awaitStatus(old.tree, 0, 5)

		target.restartAs(t, b, current)
		awaitStatus(current, 0)
		target.verifyRecords(t, "orders", 5, 0, 1, 2, 3)

		target.must(t, current, "mirror", "drill", "start", "east", "--yes")
		cluster.Produce(t, newClient(t, target.Seeds()), &kgo.Record{Topic: "orders"})
		source.produce(t, "orders", 5, 8)
		target.must(t, current, "mirror", "drill", "end", "east", "--yes")
		target.verifyRecords(t, "orders", 8, 0, 1, 2, 3)
		if old.isNewest() {
			target.restartAs(t, b, old.tree)
			source.produce(t, "orders", 8, 9)
			target.verifyRecords(t, "orders", 9, 0, 1, 2, 3)
		}
	})
}
