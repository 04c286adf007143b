package compat

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// perUploader is how many segments each version writes in checkTiering.
const perUploader = 4

// checkTiering reassigns a partition's only replica from one version to the other and back, so it
// is known which version uploads and which reads. Each new replica starts from the other's remote
// segments.
func (r *roll) checkTiering(t *testing.T) {
	topic := "tiered" + r.suffix
	r.createOn(t, topic, []string{"remote.storage.enable=true", "local.retention.bytes=1", "segment.bytes=1000"}, r.controller)
	for i, c := range []struct {
		uploader, reader *cluster.Broker
		readerTools      tree
	}{{r.controller, r.peer, r.to}, {r.peer, r.controller, r.from}} {
		end := (i + 1) * perUploader
		r.produce(t, topic, i*perUploader, end)
		r.awaitUploads(t, c.readerTools, c.uploader, topic, end)
		r.reassign(t, topic, c.reader)
		r.verifyRecords(t, topic, end)
	}
}

// checkTieredAfterwards runs when the replica of checkTiering has been opened by the next version.
func (r *roll) checkTieredAfterwards(t *testing.T) {
	topic := "tiered" + r.suffix
	r.awaitUploads(t, r.from, r.controller, topic, 2*perUploader)
	r.verifyRecords(t, topic, 2*perUploader)
	r.deleteTiered(t, topic)
}

// awaitUploads waits until every closed segment is in the store, once, and no longer on the leader.
func (r *roll) awaitUploads(t *testing.T, tools tree, leader *cluster.Broker, topic string, end int) {
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		closed := end - 1
		assert.Equal(try, []remotePart{{LocalStart: closed, LastTiered: closed - 1, Segments: closed}}, tools.remoteParts(t, try, leader, topic))
		assert.Len(try, r.objects(try, topic), 3*closed, "a log, indexes and a manifest for each segment")
		local, err := filepath.Glob(filepath.Join(leader.Dir, topic+"-0", "*.log"))
		require.NoError(try, err)
		assert.Equal(try, []string{filepath.Join(leader.Dir, topic+"-0", fmt.Sprintf("%020d.log", closed))}, local)
	}, "closed segments are only remote")
}

func (r *roll) reassign(t *testing.T, topic string, to *cluster.Broker) {
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(topic, 0, idsOf(to))
	results, err := r.admin().AlterPartitionAssignments(lane.Patience(t), req)
	require.NoError(t, err)
	require.NoError(t, results.Error())
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		for _, b := range r.Brokers {
			p := partitionAt(try, b, topic)
			assert.Equal(try, idsOf(to), p.Replicas)
			assert.EqualValues(try, to.ID, p.Leader)
		}
	}, "the reassignment completes")
}

// deleteTiered deletes a topic, and waits until its objects are gone.
func (c *loadedCluster) deleteTiered(t *testing.T, topic string) {
	require.NotEmpty(t, c.objects(t, topic))
	_, err := c.admin().DeleteTopic(lane.Patience(t), topic)
	require.NoError(t, err)
	cluster.Eventually(t, patience, func(try *assert.CollectT) { assert.Empty(try, c.objects(try, topic)) }, "the objects of "+topic+" are deleted")
}

// objects lists the store's files whose names begin with a prefix, which a topic's name is.
func (c *loadedCluster) objects(t require.TestingT, prefix string) (names []string) {
	require.NoError(t, fs.WalkDir(os.DirFS(c.store), ".", func(name string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // a broker has removed the directory meanwhile
		}
		if err == nil && !entry.IsDir() && strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
		return err
	}))
	return names
}
