package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/storage/backupstore"
)

// write writes each value in a batch of its own.
func (s *site) write(topic string, values ...string) {
	client := s.connect(kgo.ProducerLinger(0))
	defer client.Close()
	for _, value := range values {
		cluster.Produce(s.t, client, &kgo.Record{Topic: topic, Value: []byte(value)})
	}
}

func TestASecondWriterIsRefusedAndAPausedOneIsReplaced(t *testing.T) {
	t.Parallel()
	east := startSource(t, "barnabas")
	a, _ := inDirectory(t)
	east.createTopic("orders", 1)
	east.write("orders", "first")
	first := a.start(east, "run", "--interval", "200ms", "--lease", "3s")
	a.awaitPoint(first)
	first.signal(syscall.SIGSTOP)
	east.write("orders", "second")
	second := a.start(east, "run", "--interval", "200ms", "--lease", "18s")
	a.awaitPoint(second)
	third := a.start(east, "run")
	first.signal(syscall.SIGCONT)
	for _, refused := range []*process{first, third} {
		require.Contains(t, refused.exits(1), fmt.Sprint("another process is writing to this backup: process ", second.cmd.Process.Pid))
	}
	second.signal(syscall.SIGTERM).exits(0)
	a.start(east, "run", "--once").exits(0)
	require.Empty(t, a.verify().Leftovers)
}

func TestALostObjectIsNamedAndNotRestored(t *testing.T) {
	t.Parallel()
	s := startEmpty(t, 1)
	a, root := inDirectory(t)
	s.createTopic("orders", 1)
	for _, value := range []string{"first", "second", "third"} {
		s.write("orders", value)
		a.start(s, "run", "--once").exits(0)
	}
	objects, err := a.store.Names(t.Context(), backupstore.DataFolder)
	require.NoError(t, err)
	require.Len(t, objects, 3)
	points, key := a.listed(), backupstore.DataFolder+objects[1]
	intact, err := os.ReadFile(filepath.Join(root, key))
	require.NoError(t, err)
	flipped := strings.Replace(string(intact), "second", "secone", 1)
	for name, damage := range map[string]func() error{
		"flipped": func() error { return os.WriteFile(filepath.Join(root, key), []byte(flipped), 0o600) },
		"missing": func() error { return os.Remove(filepath.Join(root, key)) },
	} {
		require.NoError(t, damage())
		report := a.start(nil, "verify").exits(5)
		require.Contains(t, report, key)
		require.Contains(t, report, points[len(points)-1])
		require.NotContains(t, report, points[0])

		restore := []string{"--topic", "orders", "--as", name, "--at", points[len(points)-1], "--yes"}
		require.Contains(t, a.start(s, "restore", restore...).exits(1), key)
		require.Equal(t, []string{"first"}, values(s.consume(name)))
		require.Error(t, s.client.ProduceSync(lane.Patience(t), &kgo.Record{Topic: name}).FirstErr(), "it is not promoted")

		require.NoError(t, os.WriteFile(filepath.Join(root, key), intact, 0o600))
		a.start(s, "restore", restore...).exits(0)
		require.Equal(t, []string{"first", "second", "third"}, values(s.consume(name)))
	}
}

func TestTheWriterOutlastsElectionsAndAnOutageOfTheStore(t *testing.T) {
	t.Parallel()
	s := startEmpty(t, 2)
	a, root := inDirectory(t)
	cluster.CreateTopicOn(t, s, "orders", [][]int32{{1, 2}}, "unclean.leader.election.enable=true")
	s.WaitWhole(t, "orders", 1, 2)
	writer, want := a.start(s, "run", "--interval", "200ms", "--lease", "3s"), map[string][]string{}
	point := func(orders ...string) {
		s.write("orders", orders[len(orders)-1])
		want[a.awaitPoint(writer).Name().String()] = orders
	}
	point("a")
	s.crash(s.Brokers[0])
	point("a", "b")
	point("a", "b", "c")
	s.crash(s.Brokers[1])
	s.restart(s.Brokers[0])
	point("a", "after an unclean election")

	require.NoError(t, os.Rename(root, root+".away"))
	cluster.Eventually(t, patience, func() bool { return strings.Contains(writer.output(), filepath.Base(root)+": no such file") })
	require.NoError(t, os.Rename(root+".away", root))
	point("a", "after an unclean election", "after an outage")
	writer.signal(syscall.SIGTERM).exits(0)
	a.verify()

	s.restart(s.Brokers[1])
	s.WaitTogether(t)
	for name, orders := range want {
		a.start(s, "restore", "--at", name, "--topic", "orders", "--as", name, "--yes").exits(0)
		require.Equal(t, orders, values(s.consume(name)))
	}
}

// recreateWithoutIDs backs up Kafka 2.4, which has no topic ids. A new topic has the old one's leader epoch.
func recreateWithoutIDs(t *testing.T) {
	east, west := startSource(t, "2.4.1"), startEmpty(t, 1)
	a, _ := inDirectory(t)
	east.createTopic("orders", 1)
	var writer *process
	for i, orders := range [][]string{{"a", "b"}, {"c", "d", "e"}, {"f", "g", "h"}, {"i"}, {"j", "k"}, {"l"}} {
		if i > 0 {
			_, err := east.admin.DeleteTopic(lane.Patience(t), "orders")
			require.NoError(t, err)
			cluster.Eventually(t, patience, func() error {
				_, err := east.admin.CreateTopic(lane.Patience(t), 1, 1, nil, "orders")
				return err
			})
			east.WaitWhole(t, "orders", 1, 1)
		}
		east.write("orders", orders...)
		if writer == nil {
			writer = a.start(east, "run", "--interval", "200ms")
		}
		point := a.awaitPoint(writer).Name().String()
		if i < 3 { // later it keeps running
			writer.kill()
			writer = nil
		}
		a.start(west, "restore", "--at", point, "--suffix", fmt.Sprint("-", i), "--yes").exits(0)
		require.Equal(t, orders, values(west.consume(fmt.Sprint("orders-", i))))
	}
	writer.signal(syscall.SIGTERM).exits(0)
	a.verify()
}
