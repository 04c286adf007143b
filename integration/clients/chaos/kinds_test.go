package chaos

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// fault is a failure that can be injected and healed.
type fault struct {
	kind, victim string
	inject, heal func(t testing.TB)
}

func describe(round []fault) string {
	var parts []string
	for _, f := range round {
		parts = append(parts, strings.TrimSpace(f.kind+" "+f.victim))
	}
	return strings.Join(parts, " and ")
}

// chooseFaults returns the faults of a round: one, two on different victims, or a kill of all
// servers.
func (w *testCluster) chooseFaults() []fault {
	if w.rng.IntN(12) == 0 {
		return []fault{w.killAll()}
	}
	first, used := w.chooseOne(nil)
	if w.rng.IntN(2) == 0 {
		return []fault{first}
	}
	second, _ := w.chooseOne(used)
	return []fault{first, second}
}

// chooseOne chooses one fault whose victim differs from used, which may be nil. A victim with a nil
// broker stands for ZooKeeper.
func (w *testCluster) chooseOne(used *victim) (fault, *victim) {
	kinds := []func(*cluster.Broker, string) fault{w.kill, w.kill, w.freeze, w.freeze}
	if w.firewall != nil {
		kinds = append(kinds, w.cutOff, w.cutFromZooKeeper, w.cutFromBrokers)
	}
	if canTrace() {
		kinds = append(kinds, w.failWrites)
	}
	choices := len(kinds) + 1 // the extra choice is to stop ZooKeeper
	if w.smallDiskBroker != nil {
		choices++
	}
	for {
		switch n := w.rng.IntN(choices); {
		case n < len(kinds):
			b, role := w.victim()
			if used == nil || used.broker != b {
				return kinds[n](b, role), &victim{b}
			}
		case n == len(kinds):
			if used == nil || used.broker != nil {
				return w.stopZooKeeper(), &victim{}
			}
		default:
			if used == nil || used.broker != w.smallDiskBroker {
				return w.fillDisk(), &victim{w.smallDiskBroker}
			}
		}
	}
}

type victim struct{ broker *cluster.Broker }

// victim chooses a broker by role: the controller, the leader of a partition, or any.
func (w *testCluster) victim() (*cluster.Broker, string) {
	role := []string{"controller", "leader", "any"}[w.rng.IntN(3)]
	id := int32(1 + w.rng.IntN(len(w.Brokers)))
	client, err := kgo.NewClient(kgo.SeedBrokers(w.Seeds()...))
	require.NoError(w.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if known, err := kadm.NewClient(client).Metadata(ctx, loadTopic); err == nil {
		switch role {
		case "controller":
			id = known.Controller
		case "leader":
			if p := known.Topics[loadTopic].Partitions[int32(w.rng.IntN(w.partitions))]; p.Leader > 0 {
				id = p.Leader
			}
		}
	}
	return w.Brokers[max(1, id)-1], role + " " + strconv.Itoa(int(max(1, id)))
}

func (w *testCluster) kill(b *cluster.Broker, name string) fault {
	return fault{"kill -9", name, b.Kill, b.Launch}
}

// killAll kills all brokers and ZooKeeper at once, like a power cut that loses no writes. All
// restart together.
func (w *testCluster) killAll() fault {
	return fault{"kill -9 of everybody", "", func(t testing.TB) {
		w.zk.Stop()
		for _, b := range w.Brokers {
			b.Kill(t)
		}
	}, func(t testing.TB) {
		w.zk.Start()
		for _, b := range w.Brokers {
			b.Launch(t)
		}
	}}
}

// freeze suspends a broker. The round's duration decides whether its session expires.
func (w *testCluster) freeze(b *cluster.Broker, name string) fault {
	return fault{"freeze", name, b.Pause, b.Resume}
}

func (w *testCluster) stopZooKeeper() fault {
	return fault{"kill -9 of ZooKeeper", "", func(testing.TB) { w.zk.Stop() }, func(testing.TB) { w.zk.Start() }}
}

func (w *testCluster) cutOff(b *cluster.Broker, name string) fault {
	return w.networkFault("cut from everybody", b, name, w.firewall.blockAll)
}

func (w *testCluster) cutFromZooKeeper(b *cluster.Broker, name string) fault {
	return w.networkFault("cut from ZooKeeper", b, name, w.firewall.blockZooKeeper)
}

func (w *testCluster) cutFromBrokers(b *cluster.Broker, name string) fault {
	return w.networkFault("cut from brokers and clients", b, name, w.firewall.blockAllButZooKeeper)
}

func (w *testCluster) networkFault(kind string, b *cluster.Broker, name string, from func(t testing.TB, uid int, broker []string, zookeeper string)) fault {
	return fault{kind, name,
		func(t testing.TB) { from(t, w.uidOf(b), w.addrs(b), w.zk.Addr()) },
		func(t testing.TB) { w.firewall.clearRules(t) }}
}

// canTrace reports whether strace can inject system call errors on this machine.
func canTrace() bool {
	_, err := exec.LookPath("strace")
	return err == nil && os.Geteuid() == 0
}

const detachTimeout = 5 * time.Second

// failWrites makes every write to the broker's logs fail, which takes its directory offline until
// it is started again.
func (w *testCluster) failWrites(b *cluster.Broker, name string) fault {
	var tracer *exec.Cmd
	return fault{"failing writes", name, func(t testing.TB) {
		tracer = exec.Command("strace", "-f", "-qq", "-o", "/dev/null", "-p", strconv.Itoa(b.PID()), "-e",
			"trace=pwrite64,pwritev,fsync,fdatasync", "-e", "inject=pwrite64,pwritev:error=EIO")
		lane.Bind(tracer)
		require.NoError(t, tracer.Start())
	}, func(t testing.TB) {
		// strace detaches on SIGINT, but may hang if the traced process has just exited.
		_ = tracer.Process.Signal(syscall.SIGINT)
		lost := time.AfterFunc(detachTimeout, func() { _ = tracer.Process.Kill() })
		_ = tracer.Wait()
		lost.Stop()
		b.Kill(t)
		b.Launch(t)
	}}
}

// fillDisk fills the small disk. When healing frees the space, the broker recovers without a
// restart.
func (w *testCluster) fillDisk() fault {
	b := w.smallDiskBroker
	filler := filepath.Join(filepath.Dir(b.Dir), "filler")
	return fault{"full disk", "broker " + strconv.Itoa(b.ID), func(t testing.TB) {
		lane.Fill(t, filler)
	}, func(t testing.TB) {
		require.NoError(t, os.Remove(filler))
	}}
}
