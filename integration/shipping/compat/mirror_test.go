package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// Before each swap, the running version creates a mirror. All mirrors go on copying through the
// rolling restart, and then the next version promotes one of the two topics of that mirror.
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
			for _, b := range target.Brokers {
				target.restartAs(t, b, s.to)
				copyMore()
			}
			target.compareJSON(t, old.tree, current, "mirror", "list")
			target.compareJSON(t, old.tree, current, "mirror", "status", name)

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
