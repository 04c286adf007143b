package console

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// The incidents of brokers, disks and stores. Each returns its remedy; see incident.

const firstSegment = "00000000000000000000.log"

func (s *incidentCluster) growDisk() {
	out, err := exec.Command(lane.Program(s, "mount"), "-o", "remount,size=1t", s.smallDisk).CombinedOutput()
	require.NoError(s, err, "%s", out)
}

func (s *incidentCluster) fillMostOfDisk() func() {
	require.NoError(s, os.WriteFile(filepath.Join(s.smallDisk, "filler"), make([]byte, smallDiskBytes/100*86), 0o600))
	return s.growDisk
}

// fillDiskSteadily produces at a rate that fills the disk in under five minutes, which is critical.
func (s *incidentCluster) fillDiskSteadily() func() {
	producer := s.createTopic("dumps", []int32{1})
	s.repeat(s.Context(), time.Second, func() {
		producer.TryProduce(s.Context(), &kgo.Record{Topic: "dumps", Value: make([]byte, smallDiskBytes/280)}, nil)
	})
	return s.growDisk
}

func (s *incidentCluster) createTopic(name string, replicas []int32, configs ...string) *kgo.Client {
	producer := s.client("loader", kgo.ProducerBatchCompression(kgo.NoCompression()))
	cluster.CreateTopicOn(s, producer, name, [][]int32{replicas}, configs...)
	s.cluster.WaitWhole(s, name, 1, len(replicas))
	return producer
}

func (s *incidentCluster) produceUntilDiskIsFull() func() {
	producer := s.createTopic("dumps", []int32{1}, "segment.bytes=2000000")
	ctx, stop := context.WithCancel(s.Context())
	defer stop()
	s.repeat(ctx, 0, func() { producer.ProduceSync(ctx, &kgo.Record{Topic: "dumps", Value: make([]byte, 500_000)}) })
	cluster.Eventually(s, patience, func() bool {
		for line := range strings.Lines(responseBody("http://" + s.metrics[0] + "/metrics")) {
			if strings.HasPrefix(line, "barnabas_log_directory_full{") && strings.HasSuffix(line, " 1\n") {
				return true
			}
		}
		return false
	}, "the disk is full")
	return nil
}

func (s *incidentCluster) failLogDirectory() func() {
	require.NoError(s, os.Rename(s.failingDir, s.failingDir+".gone"))
	_ = os.WriteFile(s.failingDir, nil, 0o600) // so that the broker cannot create it again
	return func() {
		b := s.cluster.Brokers[1]
		b.Stop(s)
		require.NoError(s, os.RemoveAll(s.failingDir))
		require.NoError(s, os.Rename(s.failingDir+".gone", s.failingDir))
		b.Start(s)
	}
}

func (s *incidentCluster) killBroker() func() {
	b := s.cluster.Brokers[2]
	b.Kill(s)
	return func() { b.Start(s) }
}

func (s *incidentCluster) freezeBroker() func() {
	b := s.cluster.Brokers[2]
	b.Pause(s)
	return func() { b.Resume(s) }
}

func (s *incidentCluster) stallDisk() func() {
	b := s.cluster.Brokers[2]
	return b.StallFile(s, filepath.Join(b.Dir, "invoices-0", firstSegment), "pwrite64,pwritev")
}

func (s *incidentCluster) breakLink() func() {
	s.link.Stop()
	return func() { require.NoError(s, s.link.Restore()) }
}

func (s *incidentCluster) stopZooKeeper() func() {
	s.zooKeeper.Stop()
	return s.zooKeeper.Start
}

// electUncleanly elects broker 3, which lacks a record that only the stopped broker 2 has.
func (s *incidentCluster) electUncleanly() func() {
	producer := s.createTopic("audit", []int32{2, 3})
	two, three := s.cluster.Brokers[1], s.cluster.Brokers[2]
	three.Stop(s)
	cluster.Produce(s, producer, &kgo.Record{Topic: "audit"})
	two.Stop(s)
	three.Start(s)
	three.WaitReady(s)
	cluster.Eventually(s, patience, func() bool {
		_, code := s.run("kafka-leader-election", "--election-type", "unclean", "--topic", "audit", "--partition", "0")
		return code == 0
	}, "the unclean election")
	two.Start(s)
	return nil
}

// damageEveryReplica changes a byte of offset 4 in the topic ledger, and lets a scrub find it.
func (s *incidentCluster) damageEveryReplica() func() {
	producer := s.createTopic("ledger", []int32{2, 3, 1})
	for i := range 10 {
		cluster.Produce(s, producer, &kgo.Record{Topic: "ledger", Value: fmt.Append(nil, "value ", i)})
	}
	for _, b := range s.cluster.Brokers {
		b.ExpectDamage()
		for dir := range strings.SplitSeq(b.Dir, ",") {
			path := filepath.Join(dir, "ledger-0", firstSegment)
			data, err := os.ReadFile(path)
			if os.IsNotExist(err) {
				continue
			}
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			require.NoError(s, err)
			_, err = f.WriteAt([]byte("w"), int64(bytes.Index(data, []byte("value 4"))))
			require.NoError(s, err)
			require.NoError(s, f.Close())
		}
	}
	s.scrub("ledger")
	return nil
}

func (s *incidentCluster) scrub(topic string) {
	out, code := s.run("log", "scrub", "--topic", topic, "--repair-wait", "1s")
	require.Equal(s, exitUnhealthy, code, out)
}

func (s *incidentCluster) consumeDamagedRecords() func() {
	s.damageEveryReplica()
	s.consume(s.Context(), "auditor-1", "auditing", "ledger")
	return nil
}

// archive makes a tiered topic whose first segment no broker has, and returns that segment's object.
func (s *incidentCluster) archive() (producer *kgo.Client, object string) {
	producer = s.createTopic("archive", []int32{1, 3}, "segment.bytes=1000", "remote.storage.enable=true", "local.retention.bytes=1")
	for range 4 { // each batch fills a segment
		cluster.Produce(s, producer, &kgo.Record{Topic: "archive", Value: make([]byte, 700)})
	}
	cluster.Eventually(s, patience, func() bool {
		_, leader := os.Stat(filepath.Join(s.cluster.Brokers[0].Dir, "archive-0", firstSegment))
		_, follower := os.Stat(filepath.Join(s.cluster.Brokers[2].Dir, "archive-0", firstSegment))
		return os.IsNotExist(leader) && os.IsNotExist(follower)
	}, "the first segment is only in the store")
	require.NoError(s, filepath.WalkDir(s.store, func(path string, _ fs.DirEntry, _ error) error {
		if name := filepath.Base(path); strings.HasPrefix(name, strings.TrimSuffix(firstSegment, ".log")) && strings.HasSuffix(name, ".log") {
			object = path
		}
		return nil
	}))
	require.NotEmpty(s, object)
	return producer, object
}

func (s *incidentCluster) deleteRemoteObject() func() {
	_, object := s.archive()
	for _, b := range s.cluster.Brokers {
		b.ExpectDamage()
	}
	require.NoError(s, os.Remove(object))
	s.scrub("archive")
	return nil
}

// failRemoteStore puts a file in place of the directory, so that every request fails.
func (s *incidentCluster) failRemoteStore() func() {
	producer, _ := s.archive()
	require.NoError(s, os.Rename(s.store, s.store+".away"))
	require.NoError(s, os.WriteFile(s.store, nil, 0o600))
	cluster.Produce(s, producer, &kgo.Record{Topic: "archive", Value: make([]byte, 700)})
	return func() {
		require.NoError(s, os.Remove(s.store))
		require.NoError(s, os.Rename(s.store+".away", s.store))
	}
}
