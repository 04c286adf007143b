package damage

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

func TestMatrix(t *testing.T) {
	lane.Long(t)
	for name, cases := range byGroup(selectedCases(t)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if cases[0].isDirectoryCase() {
				runDirectoryCases(t, cases)
			} else {
				runPartitionCases(t, cases)
			}
		})
	}
}

func hasReadError(cases []testCase) bool {
	return slices.ContainsFunc(cases, func(c testCase) bool { return c.fault == readError })
}

func runPartitionCases(t *testing.T, cases []testCase) {
	s := newTestCluster(t, cases, hasReadError(cases))
	s.writeInitialData(t)
	logs := s.captureBrokerLogs()
	defer func() { s.report(t, logs()) }() // deferred, so that it also runs if a broker exits
	down := s.bringDown(t, cases[0].moment)
	for _, p := range s.partitions {
		if p.file != "" {
			s.damagePartition(t, p)
		}
	}
	switch s.variant {
	case peersAway:
		s.findDamageAlone(t)
	case peersRestart:
		s.start(t, down...)
		s.restartPeersDuringRepairs(t, logs)
	default:
		s.start(t, down...)
	}
	s.recover(t)

	logged := logs()
	for _, p := range s.unfailedPartitions() {
		for i, damaged := range []bool{p.file != "", strings.Contains(p.file, "replicas"), p.file == threeReplicasDamaged} {
			lines := linesAbout(logged[i], p.name())
			if damaged && !slices.ContainsFunc(lines, finding.MatchString) && exceptionOf(p.testCase) != unlogged {
				p.failf("broker %d did not log the damage", i+1)
			}
			if !damaged && slices.ContainsFunc(lines, falseAlarm.MatchString) {
				p.failf("broker %d reports damage in an undamaged replica", i+1)
			}
		}
	}
}

// runDirectoryCases uses one cluster for as long as its cases pass.
func runDirectoryCases(t *testing.T, cases []testCase) {
	for len(cases) > 0 {
		t.Run("cluster", func(t *testing.T) {
			all := cases
			cases = nil // give up if the cluster fails before its first case
			s := newTestCluster(t, nil, hasReadError(all))
			s.writeInitialData(t)
			for i, c := range all {
				if !t.Run(c.String(), func(t *testing.T) { s.runDirectoryCase(t, c) }) {
					cases = all[i+1:]
					return
				}
			}
		})
	}
}

func (s *testCluster) runDirectoryCase(t *testing.T, c testCase) {
	s.step = "preparing"
	s.assignRole(t, "")
	s.electPreferred(t)
	logs := s.captureBrokerLogs()
	defer func() { s.report(t, logs()) }()
	down := s.bringDown(t, c.moment)
	switch path := filepath.Join(s.victim().Dir, c.file); {
	case exceptionOf(c) == refused:
		good := readFile(t, path)
		s.damageSmallFile(t, c.file, c.fault)
		s.launch(t, s.victim())
		require.NotZero(t, s.victim().ExitCode(t, *patience))
		require.Contains(t, logs()[0], c.file)
		require.NoError(t, os.Remove(path))
		require.NoError(t, os.WriteFile(path, good, 0o644))
	case c.file != logDir:
		s.damageSmallFile(t, c.file, c.fault)
	case c.moment != running:
		s.damageDir(t, "", c.fault)
	default:
		// A broker may exit when its only log directory is gone. Its supervisor starts it again.
		s.damageDir(t, "", c.fault)
		run(t, "log", "scrub", "--bootstrap-server", s.Bootstrap(), "--broker", "1", "--rate", "1GB/s")
		s.supervised = true
		defer func() { s.supervised = false }()
	}
	s.start(t, down...)
	if c.moment == lastISR && c.file == startOffsets {
		s.awaitStartOffsets(t)
	}
	s.recover(t)

	if exceptionOf(c) == "" {
		about := slices.DeleteFunc(slices.Collect(strings.Lines(logs()[0])), func(line string) bool {
			return !finding.MatchString(line) && !strings.Contains(line, c.file)
		})
		assert.NotEmpty(t, about, "the damage was not logged")
	}
	for i, log := range logs()[1:] {
		assert.Empty(t, falseAlarm.FindAllString(log, 3), "broker %d is undamaged", i+2)
	}
}

// awaitStartOffsets waits until the victim has its log start offsets back. A last ISR member that
// has lost them serves deleted records until another replica responds (docs/reference/limits.md).
func (s *testCluster) awaitStartOffsets(t *testing.T) {
	for _, p := range s.unfailedPartitions() {
		req := kmsg.NewPtrListOffsetsRequest()
		req.ReplicaID = -2 // the debug replica id, to which followers respond too
		earliest := kmsg.ListOffsetsRequestTopicPartition{Partition: p.index, CurrentLeaderEpoch: -1, Timestamp: -2}
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{earliest}}}
		require.Eventually(t, func() bool {
			resp, err := request[*kmsg.ListOffsetsResponse](s, victim, req)
			return err == nil && resp.Topics[0].Partitions[0].Offset >= p.start
		}, *patience, 20*time.Millisecond, "the log start offset of %s", p.name())
	}
}

// bringDown stops the brokers that must be down at the given moment of damage, and returns them.
func (s *testCluster) bringDown(t *testing.T, moment string) []*cluster.Broker {
	s.awaitCheckpoints(t)
	switch moment {
	case stopped:
		s.victim().Stop(t)
	case killed:
		s.victim().Kill(t)
	case lastISR:
		s.stopAll(t)
		return s.Brokers
	default:
		return nil
	}
	return s.Brokers[:victim]
}

// recover runs clients against the damaged cluster, and leaves it running and repaired.
func (s *testCluster) recover(t *testing.T) {
	s.step = "after the damage"
	s.checkClientReads(t)
	s.send(t, &s.idempotent) // resend the last batches, as after a lost response

	// The victim may become leader with damage that is still undetected. It may also decline or
	// give up the leadership.
	s.step = "after electing the victim"
	s.awaitFullISR(t)
	s.assignRole(t, leader)
	s.requestElection(s.unfailedPartitions())
	_, _ = s.metadata(victim)
	s.checkClientReads(t)
	s.send(t, &s.idempotent)
	s.append(t)

	s.step = "after the scrub"
	s.awaitFullISR(t)
	s.scrub(t)
	s.electPreferred(t)
	s.checkClientReads(t)
	s.awaitFullISR(t)
	s.awaitCheckpoints(t)

	s.stopAll(t)
	s.checkDisks(t)
	s.step = "after another restart"
	s.start(t, s.Brokers...)
	s.awaitFullISR(t)
	s.checkClientReads(t)
}

// scrub stands in for the background scrubber, whose period is a week.
func (s *testCluster) scrub(t *testing.T) {
	for deadline := time.Now().Add(*patience); ; {
		code, out := run(t, "log", "scrub", "--bootstrap-server", s.Bootstrap(), "--rate", "1GB/s", "--repair-wait", "10s")
		if code == 0 {
			return
		}
		if time.Now().After(deadline) || code != 5 && code != 6 {
			t.Errorf("log scrub exits with %d: %.3000s", code, out)
			return
		}
		s.awaitFullISR(t)
	}
}

var (
	finding    = regexp.MustCompile(`Found damage|Rebuilding|may have lost committed records|Data loss: after recovery|without a directory|emptied or an older copy`)
	falseAlarm = regexp.MustCompile(`.*Found damage.*`)
)

// captureBrokerLogs returns a function that returns what each broker has logged since
// captureBrokerLogs was called.
func (s *testCluster) captureBrokerLogs() func() []string {
	var marks []int
	for _, b := range s.Brokers {
		marks = append(marks, len(logOf(b)))
	}
	return func() (logs []string) {
		for i, b := range s.Brokers {
			logs = append(logs, logOf(b)[marks[i]:])
		}
		return logs
	}
}

// linesAbout returns the lines that name a partition.
func linesAbout(log, name string) (lines []string) {
	for at := 0; ; {
		i := strings.Index(log[at:], name)
		if i < 0 {
			return lines
		}
		if at += i + len(name); at < len(log) && log[at] >= '0' && log[at] <= '9' {
			continue
		}
		rest, _, _ := strings.Cut(log[at:], "\n")
		lines = append(lines, log[strings.LastIndexByte(log[:at], '\n')+1:at]+rest)
		at += len(rest)
	}
}

// report fails the test for each partition whose checks found a problem.
func (s *testCluster) report(t *testing.T, logs []string) {
	for _, p := range s.partitions {
		if len(p.faults) == 0 {
			continue
		}
		text := strings.Join(p.faults, "\n")
		for i, log := range logs {
			lines := slices.DeleteFunc(linesAbout(log, p.name()), func(line string) bool { return strings.Contains(line, "level=info") })
			for _, line := range lines[:min(len(lines), 8)] {
				text += "\n  broker " + string(rune('1'+i)) + ": " + line[:min(len(line), 500)]
			}
		}
		t.Errorf("case %s, in %s: %s", p.testCase, p.name(), text)
	}
}
