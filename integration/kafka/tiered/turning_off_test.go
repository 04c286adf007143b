package tiered

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// One replica is down while tiering is turned off, and must not take its remote offsets for lost.
func TestTieringIsPausedTurnedOffAndTurnedOnAgain(t *testing.T) {
	t.Parallel()
	const topic = "untiered"
	root := t.TempDir()
	c := start(t, 2, configs{"rsm.config.storage.root": root})
	objects := func() []string {
		found, err := filepath.Glob(filepath.Join(root, topic+"-*", "0", "0*"))
		require.NoError(t, err)
		return found
	}
	set := func(changes configs) {
		var all []kadm.AlterConfig
		for name, value := range changes {
			all = append(all, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value})
		}
		c.retryRequests("altering the topic", func(ctx context.Context) error {
			altered, err := c.admin.AlterTopicConfigs(ctx, all, topic)
			if err != nil {
				return err
			}
			return unless(altered[0].Err == nil, "%s", altered[0].ErrMessage)
		})
	}
	c.create(topic, tieredTopic, 1, 2)
	w := c.track(topic)
	w.write(w.producer(), 3)
	localStart := c.awaitTiered(topic, c.Brokers...)
	deleted, err := c.admin.DeleteTopics(lane.Patience(t), metadataTopic)
	require.NoError(t, err)
	assert.Contains(t, deleted[metadataTopic].ErrMessage, "the remote segments of "+topic)

	set(configs{"remote.log.copy.disable": "true", "local.retention.bytes": "-2"})
	for _, b := range c.Brokers {
		cluster.Eventually(t, patience, func() error {
			return unless(strings.Contains(b.LogTail(1<<20), "remote.log.copy.disable"), "broker %d lacks the config", b.ID)
		}, "the config")
	}
	uploaded := objects()
	w.write(w.producer(), 2)
	w.verify(0)
	assert.Equal(t, uploaded, objects())

	c.Brokers[1].Stop(t)
	set(configs{"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})
	cluster.Eventually(t, patience, func() error { return unless(len(objects()) == 0, "objects are left: %v", objects()) }, "the deletion")
	assert.Equal(t, localStart, c.offset(topic, earliest))
	c.revive(c.Brokers[1])
	c.elect(topic, 2, 1)
	start := localSegments(c.Brokers[1], topic)[0]
	cluster.Eventually(t, patience, func() error {
		return unless(c.offset(topic, earliest) == max(start, localStart), "the log starts at %d", c.offset(topic, earliest))
	}, "the log start offset")
	start = max(start, localStart)
	w.verify(start)

	set(configs{"remote.storage.enable": "true", "remote.log.copy.disable": "false", "local.retention.bytes": "1"})
	assert.Greater(t, c.awaitTiered(topic, c.Brokers...), start)
	w.verify(start)
}
