package damage

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

func segmentBase(t *testing.T, path string) int64 {
	base, err := strconv.ParseInt(strings.TrimSuffix(filepath.Base(path), ".log"), 10, 64)
	require.NoError(t, err)
	return base
}

// readCheckpoint returns the offsets in a checkpoint file by partition.
func readCheckpoint(dir, name string) map[string]int64 {
	text, _ := os.ReadFile(filepath.Join(dir, name))
	found := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) == 3 {
			found[f[0]+"-"+f[1]], _ = strconv.ParseInt(f[2], 10, 64)
		}
	}
	return found
}

// awaitCheckpoints waits until the checkpoints are current. Damage beyond the checkpointed high
// watermark of a killed broker cannot be told from a torn write.
func (s *testCluster) awaitCheckpoints(t *testing.T) {
	s.retryUntilDone(t, "waiting for checkpoints", s.unfailedPartitions(), func(ps []*partition) {
		for _, p := range ps {
			p.waiting = nil
		}
		for _, b := range s.Brokers {
			high, start, flushed := readCheckpoint(b.Dir, highWatermarks), readCheckpoint(b.Dir, startOffsets), readCheckpoint(b.Dir, recoveryPoints)
			for _, p := range ps {
				if name := p.name(); high[name] < p.end || start[name] < p.start || flushed[name] == 0 {
					p.waiting = fmt.Errorf("broker %d has high watermark %d, log start offset %d and recovery point %d", b.ID, high[name], start[name], flushed[name])
				}
			}
		}
	})
}

// run runs a command of the binary under test, and returns its exit code and standard output.
func run(t *testing.T, args ...string) (int, []byte) {
	cmd := exec.CommandContext(lane.Patience(t), cluster.Binary(t), args...)
	out, err := cmd.Output()
	if exit := new(*exec.ExitError); !errors.As(err, exit) {
		require.NoError(t, err)
	} else if len(out) == 0 {
		out = (*exit).Stderr
	}
	return cmd.ProcessState.ExitCode(), out
}

// checkDisks compares the files of the stopped brokers with each partition's ledger of what clients
// wrote and read. That also shows that the replicas match each other.
func (s *testCluster) checkDisks(t *testing.T) {
	for _, p := range s.unfailedPartitions() {
		for _, b := range s.Brokers {
			if err := p.checkReplica(t, filepath.Join(b.Dir, p.name())); err != nil {
				p.failf("the files of broker %d: %v", b.ID, err)
			}
		}
	}
	for _, b := range s.Brokers {
		s.runLogVerify(t, b)
	}
	if s.badSectors == nil {
		return
	}
	for _, path := range s.badSectors.inUse() {
		if p := s.byName[filepath.Base(filepath.Dir(path))]; p != nil {
			p.failf("%s is still unreadable", path)
		} else {
			t.Errorf("%s is still unreadable", path)
		}
	}
}

func (p *partition) checkReplica(t *testing.T, dir string) error {
	p.seen = map[int64]bool{}
	for _, name := range []string{topicIDFile, epochFile} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil && (name != epochFile || p.magic() == 2) {
			return err
		}
	}
	segments, err := filepath.Glob(filepath.Join(dir, "*.log"))
	require.NoError(t, err)
	next := p.start
	for _, path := range segments {
		data := readFile(t, path)
		for len(data) >= headerSize && batchSize(data) <= len(data) && endOffset(data) <= p.start {
			data = data[batchSize(data):] // deleted records need no repair
		}
		if next, err = p.checkBatches(data, next, nil); err != nil {
			return fmt.Errorf("%s: %w", filepath.Base(path), err)
		}
	}
	return errors.Join(p.checkGapAllowed(next, p.end), p.checkDeletedKeys())
}

func (s *testCluster) runLogVerify(t *testing.T, b *cluster.Broker) {
	code, out := run(t, "log", "verify", b.Dir, "-o", "json")
	var report struct {
		Logs []struct {
			Topic     string
			Partition int32
			Problems  []json.RawMessage
		}
	}
	require.NoError(t, json.Unmarshal(out, &report), "%s", out)
	explained := false
	for _, log := range report.Logs {
		if p := s.find(log.Topic, log.Partition); p != nil && len(log.Problems) > 0 {
			p.failf("log verify on broker %d: %s", b.ID, strings.Join(strings.Fields(string(log.Problems[0])), " "))
			explained = true
		}
	}
	assert.True(t, code == 0 || explained, "log verify on broker %d exits with %d: %.3000s", b.ID, code, out)
}
