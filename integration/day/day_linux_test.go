package day

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

const (
	// patience limits each wait. It is ample on a busy machine, but less than the 5 minutes after
	// which clients refresh their metadata and the controller stops waiting for a replica.
	patience = 270 * time.Second
	// pace is the pause between a producer's records.
	pace = 200 * time.Millisecond
	// firstStart names the time before the first chore.
	firstStart = "the first start"
)

func TestAnOrdinaryDay(t *testing.T) {
	images := newRegistry(t)
	d := &day{seed: *seedFlag, firstImage: images.pull(t, cmp.Or(*fromFlag, *onFlag)), nextImage: images.pull(t, *onFlag)}
	d.run(t)
}

// workload is something that runs all day.
type workload interface {
	// check waits until the workload has recovered from a chore, and checks all its records so far.
	check(*day)
}

// day is one run of the chores on one image.
type day struct {
	seed                  uint64
	firstImage, nextImage image // before and after the chore new-image
	// reference is set if the image runs only for comparison. Its faults fail no test.
	reference bool

	*project
	random    *rand.Rand
	probes    probes
	workloads []workload
	producing sync.RWMutex // held for reading by each producer in this process while it writes
	chore     string       // the current one
	outcomes  []outcome
}

// outcome is what was measured of one chore.
type outcome struct {
	chore       string
	unavailable map[string][]time.Duration // by probe topic and partition
	alarm       error                      // of the first run of health after all had recovered
}

func (d *day) run(t *testing.T) {
	names := schedule(d.seed)
	if *choresFlag != "" {
		names = strings.Split(*choresFlag, ",")
		require.Subset(t, schedule(d.seed), names, "-chores has an unknown name")
	}
	d.project, d.random, d.chore = newProject(newMachine(t), d.firstImage), rand.New(rand.NewPCG(d.seed, 1)), firstStart
	d.up()
	d.awaitFullISRs()
	d.probes = startProbes(d)
	shop := startShop(d)
	d.workloads = []workload{d.probes, shop}
	d.awaitRecovery()
	d.takeExits() // the first image is not under test

	for _, d.chore = range names {
		began := time.Now()
		d.probes.takeUnavailability()
		chores[d.chore](d)
		d.awaitRecovery()
		o := outcome{d.chore, d.probes.takeUnavailability(), d.barnabas("health")}
		if o.alarm != nil {
			t.Logf("%s: at first, %v", d.chore, o.alarm)
			d.expect(poll(patience, func() error { return d.barnabas("health") }))
		}
		d.expect(errors.Join(d.takeExits()...))
		d.outcomes = append(d.outcomes, o)
		t.Logf("%-17s at %s took %3.0f s; unavailable: %v", d.chore, began.Format(time.TimeOnly), time.Since(began).Seconds(), o.unavailable)
	}
	shop.checkPurging(d)
}

func (d *day) awaitRecovery() {
	d.awaitFullISRs()
	for _, w := range d.workloads {
		w.check(d)
	}
	d.awaitFullISRs()
}

// must ends the day if there is an error.
func (d *day) must(err error) {
	d.t.Helper()
	if err != nil && d.reference {
		d.t.Skipf("the day ends at %s: %v", d.chore, err)
	}
	require.NoError(d.t, err, "%s, with -seed %d", d.chore, d.seed)
}

// expect is like must, but a reference goes on.
func (d *day) expect(err error) {
	d.t.Helper()
	if err != nil && d.reference {
		d.t.Logf("%s: %v", d.chore, err)
		return
	}
	d.must(err)
}

func (d *day) await(what string, check func() error) {
	d.t.Helper()
	limit := patience
	if d.chore == firstStart {
		limit *= 3 // five JVMs start
	}
	if err := poll(limit, check); err != nil {
		d.must(fmt.Errorf("waited %s for %s: %w", limit, what, errors.Join(append(d.takeExits(), err)...)))
	}
}

// poll repeats a check until it passes or the time is over, and returns its last result.
func poll(limit time.Duration, check func() error) error {
	for began := time.Now(); ; time.Sleep(pace + time.Since(began)/20) {
		if err := check(); err == nil || time.Since(began) > limit {
			return err
		}
	}
}

// repeat calls step in the background, with pauses, until the day ends.
func (d *day) repeat(step func()) {
	var running sync.WaitGroup
	d.t.Cleanup(running.Wait)
	running.Go(func() {
		for ; d.t.Context().Err() == nil; time.Sleep(pace) {
			step()
		}
	})
}

// produce repeats a write, except while the clients are paused.
func (d *day) produce(write func()) {
	d.repeat(func() {
		d.producing.RLock()
		defer d.producing.RUnlock()
		write()
	})
}

// whileClientsPause calls f while the producers and all containers but the servers are suspended.
func (d *day) whileClientsPause(f func()) {
	d.producing.Lock()
	defer d.producing.Unlock()
	for _, c := range d.containers {
		if !slices.Contains(d.servers(), c) {
			c.signal(syscall.SIGSTOP)
			defer c.signal(syscall.SIGCONT)
		}
	}
	f()
}

func (d *day) anyBroker() *container { return d.brokers[d.random.IntN(len(d.brokers))] }

// barnabas runs a command of this tree, whatever the brokers' image is.
func (d *day) barnabas(args ...string) error { return d.command(cluster.Binary(d.t), args...) }

func (d *day) command(program string, args ...string) error {
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + d.disk, "BARNABAS_BOOTSTRAP=" + d.bootstrap()}
	lane.Bind(cmd)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}

// withClient calls use with a new client, which has no metadata from before the chore.
func (d *day) withClient(use func(context.Context, *kgo.Client) error, options ...kgo.Opt) error {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(d.seeds()...))...)
	require.NoError(d.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(d.t.Context(), 30*time.Second)
	defer cancel()
	return use(ctx, client)
}

// awaitFullISRs waits until each broker's metadata has all brokers, a controller, and a leader and
// a full ISR for every partition. It returns the controller's id.
func (d *day) awaitFullISRs() (controller int32) {
	d.t.Helper()
	d.await("full ISRs", func() error {
		return d.withClient(func(ctx context.Context, client *kgo.Client) error {
			for _, b := range client.SeedBrokers() {
				m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, b)
				if err != nil {
					return err
				}
				if controller = m.ControllerID; controller < 0 || len(m.Brokers) != len(d.brokers) {
					return fmt.Errorf("the controller is %d, and %d of %d brokers are known", controller, len(m.Brokers), len(d.brokers))
				}
				for _, topic := range m.Topics {
					for _, p := range topic.Partitions {
						if p.Leader < 0 || len(p.ISR) != len(p.Replicas) {
							return fmt.Errorf("%s-%d has leader %d, ISR %v and replicas %v", *topic.Topic, p.Partition, p.Leader, p.ISR, p.Replicas)
						}
					}
				}
			}
			return nil
		})
	})
	return controller
}

// partitions is the number of partitions of each topic.
const partitions = 3

// createTopic returns when every broker knows the topic. A replication factor of -1 is the default.
func (d *day) createTopic(name string, replicas int16, configs map[string]*string) {
	d.await("the topic "+name, func() error {
		return d.withClient(func(ctx context.Context, client *kgo.Client) error {
			_, created := kadm.NewClient(client).CreateTopic(ctx, partitions, replicas, configs, name)
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
			for _, b := range client.SeedBrokers() {
				if m, err := req.RequestWith(ctx, b); err != nil || len(m.Topics[0].Partitions) != partitions {
					return errors.Join(errors.New("a broker does not know it"), created, err)
				}
			}
			return nil
		})
	})
}
