package states

import (
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/zkstate"
)

// The states of the findings about data that an operator may delete.

// firstUnreferenced is the name of the first item that the operator finds in the list.
const firstUnreferenced = `"$(barnabas unreferenced list -o json | sed -n 's/.*"name": "\(.*\)".*/\1/p' | head -1)"`

// truncateIntoQuarantine lets broker 2 return after an unclean election, with a record that it alone has.
func truncateIntoQuarantine(s *scene) {
	loseISR(s)
	s.must("barnabas kafka-leader-election --bootstrap-server $SERVER --admin.config $CONFIG --election-type unclean --topic $N --partition 0")
	require.NoError(s, s.Restart(s.Context(), 2))
}

func produceFromTheFuture(s *scene) {
	record := &kgo.Record{Topic: s.name, Timestamp: time.Now().AddDate(100, 0, 0)}
	require.NoError(s, s.newClient(s.T, "admin", kgo.ClientID("sensor")).ProduceSync(s.Context(), record).FirstErr())
}

// forgetTieredTopic uploads the segments of a second topic. While all brokers are down, it then
// removes that topic's znodes and its local log.
func forgetTieredTopic(s *scene) {
	const topic = "forgotten"
	s.createTopic(topic, "4", "min.insync.replicas=1", "remote.storage.enable=true", "segment.bytes=4096")
	s.eventually(func() error {
		manifests, err := filepath.Glob(filepath.Join(s.store, topic+"-*", "0", "*.rsm-manifest"))
		return equal("whether a segment is uploaded", len(manifests) > 0, true, err)
	})
	logDir := s.logDir(4, topic+"-0")
	for id := len(racks); id > 0; id-- {
		require.NoError(s, s.Crash(s.Context(), id))
	}
	require.NoError(s, os.RemoveAll(logDir))
	s.must("barnabas zookeeper-shell $ZK deleteall " + zkstate.TopicPath(topic))
	var restarts sync.WaitGroup
	for id := range len(racks) {
		restarts.Go(func() { assert.NoError(s, s.Restart(s.Context(), id+1)) })
	}
	restarts.Wait()
}
