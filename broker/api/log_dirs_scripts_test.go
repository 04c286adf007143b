package api

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

// This script moves replicas between one broker's log directories, and records the responses and
// where the replicas end up. TestRecordLogDirPlay records it from Apache Kafka 3.9.1 and 2.8.2,
// which must agree; TestLogDirMovesMatchKafka runs it against this broker. The transcript uses
// names for directories, since their paths differ between runs.

var logDirTopics = formatSetup{topics: map[string]map[string]string{"moved": nil, "other": nil}}

const logDirTranscriptFile = "testdata/logdirs.txt"

// logDirRun is one run of the script, with its transcript.
type logDirRun struct {
	t       *testing.T
	request func(kmsg.Request) kmsg.Response
	dirs    map[string]string // path by name
	text    strings.Builder
}

// dirAssignment requests a log directory for a partition.
type dirAssignment struct {
	dir, topic string // dir is a key of logDirRun.dirs, not a path
	partition  int32
}

func (p *logDirRun) perform() {
	for version := int16(0); version <= 2; version++ {
		// Start from a known directory, wherever the replicas were created.
		p.alter(version, "to the first", dirAssignment{"first", "moved", 0}, dirAssignment{"first", "other", 0})
		p.alter(version, "nothing")
		p.alter(version, "where it is", dirAssignment{"first", "moved", 0})
		p.alter(version, "to the second", dirAssignment{"second", "moved", 0})
		p.alter(version, "and back, another one the other way", dirAssignment{"first", "moved", 0}, dirAssignment{"second", "other", 0})
		p.alter(version, "named in two", dirAssignment{"first", "moved", 0}, dirAssignment{"second", "moved", 0})
		p.alter(version, "named twice in one", dirAssignment{"first", "moved", 0}, dirAssignment{"first", "moved", 0})
		p.alter(version, "to one that there is not", dirAssignment{"nowhere", "moved", 0})
		p.alter(version, "to a relative path", dirAssignment{"relative", "moved", 0})
		p.alter(version, "to no path at all", dirAssignment{"empty", "moved", 0})
		p.alter(version, "a partition that there is not", dirAssignment{"first", "moved", 7})
		p.alter(version, "a negative partition", dirAssignment{"first", "moved", -1})
		p.alter(version, "a topic that there is not", dirAssignment{"first", "nobody", 0}, dirAssignment{"second", "moved", 0})
		p.alter(version, "a topic that there is not, to a directory that there is not", dirAssignment{"nowhere", "nobody", 0})
		p.alter(version, "a topic without a name", dirAssignment{"first", "", 0})
	}
}

func (p *logDirRun) alter(version int16, what string, assignments ...dirAssignment) {
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	req.Version = version
	for _, w := range assignments {
		dir := kmsg.NewAlterReplicaLogDirsRequestDir()
		dir.Dir = p.dirs[w.dir]
		topic := kmsg.NewAlterReplicaLogDirsRequestDirTopic()
		topic.Topic, topic.Partitions = w.topic, []int32{w.partition}
		dir.Topics = append(dir.Topics, topic)
		req.Dirs = append(req.Dirs, dir)
	}
	resp := p.request(req).(*kmsg.AlterReplicaLogDirsResponse)
	fmt.Fprintf(&p.text, "alter v%d: %s\n", version, what)
	sortBy(resp.Topics, func(t kmsg.AlterReplicaLogDirsResponseTopic) string { return t.Topic })
	for _, t := range resp.Topics {
		sortBy(t.Partitions, func(p kmsg.AlterReplicaLogDirsResponseTopicPartition) int32 { return p.Partition })
		for _, row := range t.Partitions {
			fmt.Fprintf(&p.text, "  %s-%d: %s\n", t.Topic, row.Partition, errorName(row.ErrorCode))
		}
	}
	for _, topic := range []string{"moved", "other"} {
		fmt.Fprintf(&p.text, "  %s is in the %s\n", topic, p.awaitLogDir(topic))
	}
}

// awaitLogDir waits until no move is in progress, and returns a topic's directory.
func (p *logDirRun) awaitLogDir(topic string) (name string) {
	require.Eventually(p.t, func() bool {
		found := 0
		for dir, path := range p.dirs {
			for _, d := range p.request(kmsg.NewPtrDescribeLogDirsRequest()).(*kmsg.DescribeLogDirsResponse).Dirs {
				for _, t := range d.Topics {
					if d.Dir == path && t.Topic == topic {
						found += len(t.Partitions)
						name = dir
					}
				}
			}
		}
		return found == 1
	}, time.Minute, 20*time.Millisecond, topic)
	return name
}

func logDirsBelow(dir string) map[string]string {
	return map[string]string{
		"first": filepath.Join(dir, "first"), "second": filepath.Join(dir, "second"), "nowhere": filepath.Join(dir, "nowhere"), "relative": "first", "empty": "",
	}
}

// TestRecordLogDirPlay records the script's transcript from Apache Kafka. Run it by hand:
//
//	go test ./broker/api -run TestRecordLogDirPlay -record
func TestRecordLogDirPlay(t *testing.T) {
	if !*recordFlag {
		t.Skip("only with -record")
	}
	recorded := ""
	for _, version := range []string{"3.9.1", "2.8.2"} {
		t.Run(version, func(t *testing.T) {
			dir := t.TempDir()
			dirs := logDirsBelow(dir)
			request := startSingleKafkaIn(t, dir, version, "log.dirs="+dirs["first"]+","+dirs["second"]+"\n")
			createFormatTopics(t, logDirTopics, request)
			p := &logDirRun{t: t, request: request, dirs: dirs}
			p.perform()
			if recorded != "" {
				requireSameTranscript(t, recorded, p.text.String())
			}
			recorded = p.text.String()
		})
	}
	require.NoError(t, os.WriteFile(logDirTranscriptFile, []byte(recorded), 0o644))
}

func TestLogDirMovesMatchKafka(t *testing.T) {
	want, err := os.ReadFile(logDirTranscriptFile)
	require.NoError(t, err)
	dirs := logDirsBelow(t.TempDir())
	w := openWorldIn(t, 1, "", func(string) commitlog.Config { return commitlog.DefaultConfig() }, synchronousMover{}, dirs["first"], dirs["second"])
	w.leadFormatTopics(logDirTopics)
	p := &logDirRun{t: t, request: w.request, dirs: dirs}
	p.perform()
	requireSameTranscript(t, string(want), p.text.String())
}

// synchronousMover is a fake that moves replicas between log directories synchronously.
type synchronousMover struct{}

func (synchronousMover) Stop([]topicref.TopicPartition) {}

func (synchronousMover) Start(ps []*partition.Partition) {
	for _, p := range ps {
		for done := false; !done; {
			var err error
			_, done, err = p.Move(1 << 20)
			if err != nil {
				break
			}
		}
	}
}
