package soak

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

const (
	heapKiB         = "live heap, KiB"
	rssKiB          = "anonymous RSS, KiB"
	goroutines      = "goroutines"
	fileDescriptors = "file descriptors"
)

// allowances holds the growth of each resource that does not count as a leak. The limits do not
// depend on the run's length, so a longer run finds a smaller leak.
var allowances = []struct {
	resource string
	growth   int64
}{{heapKiB, 256}, {rssKiB, 6 << 10}, {goroutines, 8}, {fileDescriptors, 8}}

// A run has four quarters. The first is the warm-up, and the last is compared with the second.
const (
	samplesPerQuarter = 6
	cyclesPerSample   = 3 // used if BARNABAS_SOAK is not set

	cycleInterval = time.Second // used if BARNABAS_SOAK sets a duration
	// The warm-up of a timed run has to outlast the five minutes of readings that the metrics keep.
	shortestTimedRun = 20 * time.Minute
)

// settings make everything that a cycle leaves behind expire soon, so that a steady state exists.
var settings = map[string]string{
	"zookeeper.session.timeout.ms": "30000", "auto.create.topics.enable": "false",
	"group.coordinator.rebalance.protocols": "classic,consumer", "group.initial.rebalance.delay.ms": "0",
	"group.consumer.heartbeat.interval.ms": "200", "group.consumer.min.heartbeat.interval.ms": "200",
	"offsets.topic.num.partitions": "3", "offsets.topic.segment.bytes": "16384",
	"offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "1000",
	"transaction.state.log.num.partitions": "3", "transaction.state.log.segment.bytes": "16384",
	"transactional.id.expiration.ms": "5000", "producer.id.expiration.ms": "5000",
	"transaction.remove.expired.transaction.cleanup.interval.ms": "1000",
	"producer.id.expiration.check.interval.ms":                   "1000", "log.initial.task.delay.ms": "0",
	"log.retention.check.interval.ms": "1000", "log.segment.delete.delay.ms": "500", "barnabas.deleted.topic.retention.ms": "500",
	"log.cleaner.backoff.ms": "1000", "log.cleaner.delete.retention.ms": "1000",
	"log.cleaner.dedupe.buffer.size": "4194304", "quota.window.num": "2",
	"log.flush.offset.checkpoint.interval.ms": "2000", "log.flush.start.offset.checkpoint.interval.ms": "2000",
}

func TestBrokersDoNotLeak(t *testing.T) {
	// Abandoned fetch sessions stay until the cache is full, and can be evicted after two minutes.
	sessionSlots := "20"
	var duration time.Duration
	if text := os.Getenv("BARNABAS_SOAK"); text != "" {
		var err error
		duration, err = time.ParseDuration(text)
		require.NoError(t, err, "BARNABAS_SOAK")
		require.GreaterOrEqual(t, duration, shortestTimedRun, "BARNABAS_SOAK is too short for a warm-up")
		sessionSlots = "150"
	}
	var metrics []string
	c := cluster.Prepare(t, zktest.Embedded(t).Addr(), 3, settings, func(int) map[string]string {
		metrics = append(metrics, net.JoinHostPort("127.0.0.1", strconv.Itoa(cluster.Port(t))))
		return map[string]string{"barnabas.metrics.listener": metrics[len(metrics)-1], "max.incremental.fetch.session.cache.slots": sessionSlots}
	})
	samplers := make([]sampler, len(c.Brokers))
	for i, b := range c.Brokers {
		b.Become(samplers[i].command)
		b.Launch(t)
	}
	c.WaitTogether(t)

	l := newLoad(t, c, metrics, duration > 0)
	pace := time.NewTicker(cycleInterval)
	defer pace.Stop()
	const samples = 4 * samplesPerQuarter
	start, profiles := time.Now(), t.ArtifactDir()
	for n := 1; n <= samples; n++ {
		for duration == 0 && l.cycles < n*cyclesPerSample {
			l.cycle(t)
		}
		for time.Since(start) < duration/samples*time.Duration(n) {
			<-pace.C
			l.cycle(t)
		}
		for i := range samplers {
			s, prefix := &samplers[i], ""
			if n%samplesPerQuarter == 0 {
				prefix = filepath.Join(profiles, fmt.Sprintf("broker-%d-quarter-%d", i+1, n/samplesPerQuarter))
			}
			s.samples = append(s.samples, s.take(t, prefix))
			t.Logf("cycle %d, broker %d: %v", l.cycles, i+1, s.samples[n-1])
		}
	}

	for i := range samplers {
		s := &samplers[i]
		early, late := s.samples[samplesPerQuarter:2*samplesPerQuarter], s.samples[3*samplesPerQuarter:]
		// A run with a fixed number of cycles can end before its state has expired. That state is
		// not a leak, so wait for it to expire.
		for end := time.Now().Add(waitTimeout); duration == 0 && leakedResources(early, late) != nil && time.Now().Before(end); {
			<-pace.C
			late = append(late, s.take(t, ""))
		}
		for _, a := range allowances {
			t.Logf("broker %d, %s: from %d to %d", i+1, a.resource, lowest(early, a.resource), lowest(late, a.resource))
		}
		assert.Empty(t, leakedResources(early, late), "broker %d leaks", i+1)
	}
}

// leakedResources names the resources whose use has grown by more than their allowance.
func leakedResources(early, late []sample) (resources []string) {
	for _, a := range allowances {
		if lowest(late, a.resource)-lowest(early, a.resource) > a.growth {
			resources = append(resources, a.resource)
		}
	}
	return resources
}

// lowest returns a resource's minimum over the samples. Work in progress raises only some samples,
// while a leak raises all.
func lowest(samples []sample, resource string) int64 {
	least := samples[0][resource]
	for _, s := range samples {
		least = min(least, s[resource])
	}
	return least
}

func TestLeakDetectionIgnoresTemporaryPeaks(t *testing.T) {
	for _, a := range allowances {
		early := []sample{{a.resource: 100_000}, {a.resource: 100}}
		assert.Empty(t, leakedResources(early, []sample{{a.resource: 100 + a.growth}, {a.resource: 200_000}}))
		assert.Equal(t, []string{a.resource}, leakedResources(early, []sample{{a.resource: 101 + a.growth}}))
	}
}
