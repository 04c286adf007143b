package day

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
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
	// pace is the pause between a client's retries.
	pace = 200 * time.Millisecond
	// firstStart names the time before the first chore.
	firstStart = "the first start"
)

func TestAnOrdinaryDay(t *testing.T) {
	images := newRegistry(t)
	from := cmp.Or(*fromFlag, images.last.Version)
	d := &day{seed: *seedFlag, firstImage: images.pull(t, from), nextImage: images.pull(t, *onFlag), copied: *onFlag == thisTree}
	d.sharesNext = images.hasQueues(*onFlag)
	d.sharesFirst = d.sharesNext && images.hasQueues(from)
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
	// copied is set if the cluster has a standby and a backup.
	copied bool
	// sharesFirst and sharesNext are set if that image runs with share groups.
	sharesFirst, sharesNext bool

	*project
	random    *rand.Rand
	probes    probes
	workloads []workload
	acksOne   *acksOne
	clients   *clients
	copies    *copies
	queue     *queue // nil until share groups are enabled
	chore     string // the current one
	outcomes  []outcome
}

// outcome is what was measured of one chore.
type outcome struct {
	chore       string
	unavailable map[string][]time.Duration // by probe topic and partition
	alarm       error                      // of the first run of health after all had recovered
	lost        int                        // records that were acknowledged with acks=1
}

func (d *day) run(t *testing.T) {
	d.project, d.random, d.chore = newProject(newMachine(t), "", d.firstImage), rand.New(rand.NewPCG(d.seed, 1)), firstStart
	d.clients = newClients(t)
	if d.copied {
		d.addLink()
	}
	if d.sharesFirst {
		d.enableShareGroups()
	}
	d.up()
	d.awaitFullISRs()
	d.probes = startProbes(d)
	shop := startShop(d)
	counters := startCounters(d)
	d.acksOne = startAcksOne(d, &shop.saramaAcks)
	d.workloads = []workload{d.probes, shop, counters}
	d.awaitRecovery()
	d.startQueue()
	d.takeExits() // the first image is not under test
	if d.copied {
		d.copies = startCopies(d)
	}

	for d.chore = range d.agenda {
		d.doChore()
	}
	shop.checkPurging(d)
	d.expectNoLogCopiedAgain()
	if d.queue != nil {
		d.queue.summarize(d)
	}
	if d.copied {
		d.expectNoSlowTroubles()
		d.at(d.copies.west).expectNoSlowTroubles()
		changeSites(d, shop, counters)
	}
}

// agenda yields each chore once, or with -duration in ever new orders until the time is over.
func (d *day) agenda(yield func(string) bool) {
	began := time.Now()
	for seed := d.seed; seed == d.seed || *durationFlag > 0; seed++ {
		names := schedule(seed)
		if *choresFlag != "" {
			names = strings.Split(*choresFlag, ",")
			require.Subset(d.t, schedule(seed), names, "-chores has an unknown name")
		}
		for _, name := range names {
			if *durationFlag > 0 && time.Since(began) > *durationFlag || !yield(name) {
				return
			}
		}
	}
}

func (d *day) doChore() {
	if d.copied {
		d.copies.beforeChore(d)
	}
	time.Sleep(*restFlag)
	began := time.Now()
	d.probes.takeUnavailability()
	chores[d.chore](d)
	d.awaitRecovery()
	d.startQueue()
	o := outcome{chore: d.chore, unavailable: d.probes.takeUnavailability(), alarm: d.barnabas("health")}
	o.lost = d.acksOne.takeLosses(d)
	if o.alarm != nil {
		d.t.Logf("%s: at first, %v", d.chore, o.alarm)
		d.expect(poll(patience, func() error { return d.barnabas("health") }))
	}
	if d.copied {
		d.copies.afterChore(d)
		d.awaitNoAlerts()
		d.at(d.copies.west).awaitNoAlerts()
	}
	d.expect(errors.Join(d.takeExits()...))
	d.outcomes = append(d.outcomes, o)
	d.t.Logf("%-17s at %s took %3.0f s; unavailable: %v; lost with acks=1: %d",
		d.chore, began.Format(time.TimeOnly), time.Since(began).Seconds(), o.unavailable, o.lost)
}

// at returns a view of the current chore whose commands and checks go to another cluster.
func (d *day) at(site *project) *day {
	view := *d
	view.project = site
	return &view
}

func (d *day) awaitRecovery() {
	d.awaitFullISRs()
	d.queue.checkAround(d, func() {
		for _, w := range d.workloads {
			w.check(d)
		}
	})
	d.awaitFullISRs()
}

// must ends the day if there is an error. A day with -duration fails too, but goes on.
func (d *day) must(err error) {
	d.t.Helper()
	if err != nil && d.reference {
		d.t.Skipf("the day ends at %s: %v", d.chore, err)
	}
	if err != nil && *durationFlag > 0 {
		d.t.Errorf("FAULT at %s, in %s: %v", time.Now().Format(time.TimeOnly), d.chore, err)
		return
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
	for began := time.Now(); ; time.Sleep(*paceFlag + time.Since(began)/20) {
		if err := check(); err == nil || time.Since(began) > limit {
			return err
		}
	}
}

func (d *day) anyBroker() *container { return d.brokers[d.random.IntN(len(d.brokers))] }

// barnabas runs a command of this tree, whatever the brokers' image is.
func (d *day) barnabas(args ...string) error { return d.command(cluster.Binary(d.t), args...) }

func (d *day) command(program string, args ...string) error {
	_, err := d.output(program, args...)
	return err
}

func (d *day) output(program string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + d.disk, "BARNABAS_BOOTSTRAP=" + d.bootstrap()}
	lane.Bind(cmd)
	cmd.WaitDelay = gracePeriod // a killed script's child may keep the output open
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return out, err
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

// ask sends a request to one broker, whatever its metadata says of the others.
func (d *day) ask(b *container, req kmsg.Request) (kmsg.Response, error) {
	// The client sets the acks of a Produce request.
	client, err := kgo.NewClient(kgo.SeedBrokers(d.address(b.name, "9092")), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	require.NoError(d.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(d.t.Context(), gracePeriod)
	defer cancel()
	return client.SeedBrokers()[0].Request(ctx, req)
}

// awaitPartitions waits until a broker's metadata has a controller, and each partition of a topic
// passes a check. It returns those partitions.
func (d *day) awaitPartitions(what string, b *container, topic string, ok func(kmsg.MetadataResponseTopicPartition) bool) (all []kmsg.MetadataResponseTopicPartition) {
	d.t.Helper()
	d.await(what, func() error {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
		resp, err := d.ask(b, req)
		if err != nil {
			return err
		}
		m := resp.(*kmsg.MetadataResponse)
		all = m.Topics[0].Partitions
		if m.ControllerID < 0 || len(all) != partitions {
			return fmt.Errorf("the controller is %d, and %s has %d partitions", m.ControllerID, topic, len(all))
		}
		for _, p := range all {
			if !ok(p) {
				return fmt.Errorf("%s-%d has leader %d and ISR %v", topic, p.Partition, p.Leader, p.ISR)
			}
		}
		return nil
	})
	return all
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
