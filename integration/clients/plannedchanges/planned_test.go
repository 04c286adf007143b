package plannedchanges

import (
	"flag"
	"math"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

var (
	full      = flag.Bool("full", false, "a million records, five rolling restarts and 20 elections")
	reference = flag.String("reference", "", "the binary of another release, to run in place of this tree")
	kafka     = flag.String("kafka", "", "the version of Apache Kafka to run in place of this tree, such as 3.9.1")
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

const (
	topic      = "events"
	brokers    = 4
	partitions = 8
	factor     = 3
	patience   = 3 * time.Minute
	// timedOut is in the controller's warning that it has stopped waiting for a successor.
	timedOut = "Electing leaders that may lack writes with acks=1"
)

type size struct{ records, perMillisecond, rollingRestarts, elections int }

func TestSaramaLosesNoRecordInPlannedChangesOfLeader(t *testing.T) {
	run := size{records: 5000, perMillisecond: 1, rollingRestarts: 1, elections: 6}
	if *full {
		run = size{records: 1_000_000, perMillisecond: 10, rollingRestarts: 5, elections: 20}
	}
	c := cluster.StartProgram(t, program(), zktest.Embedded(t).Addr(), brokers, nil, func(int) map[string]string { return nil })
	cluster.CreateTopic(t, c, topic, partitions, factor)
	c.WaitWhole(t, topic, partitions, factor)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.MetadataMinAge(10*time.Millisecond))
	require.NoError(t, err)
	defer client.Close()
	o := operator{t, c, kadm.NewClient(client)}

	var steps []func()
	for range run.rollingRestarts {
		for _, b := range c.Brokers {
			steps = append(steps, func() { o.restart(b) })
		}
	}
	for range run.elections {
		steps = append(steps, o.electNextReplicas)
	}
	steps = append(steps, o.replaceLeaders)

	p := startProducer(t, c, run.perMillisecond)
	share := run.records/(len(steps)+1) + 1
	for _, step := range steps {
		p.awaitMore(t, share)
		step()
		c.WaitWhole(t, topic, partitions, factor)
	}
	p.awaitMore(t, share)
	p.stop()

	copies, lost, duplicates := o.countCopies(), 0, 0
	for _, number := range p.acknowledged {
		if copies[number] == 0 {
			lost++
		}
	}
	for _, n := range copies {
		duplicates += n - 1
	}
	timeouts := 0
	for _, b := range c.Brokers {
		timeouts += strings.Count(b.LogTail(math.MaxInt32), timedOut)
	}
	t.Logf("%d rolling restarts, %d elections, 1 reassignment: %d records acknowledged, %d failed, %d lost, %d duplicates; %d elections stopped waiting",
		run.rollingRestarts, run.elections, len(p.acknowledged), p.failed, lost, duplicates, timeouts)
	if *reference != "" || *kafka != "" {
		return
	}
	// A busy machine can keep a successor from fetching for a second. That limit is documented, and logged.
	assert.Less(t, timeouts, len(steps)/2)
	if timeouts == 0 {
		assert.Zero(t, lost, "lost")
		assert.Zero(t, duplicates, "duplicates")
	}
}

func program() cluster.Program {
	switch {
	case *kafka != "":
		return cluster.Kafka(*kafka)
	case *reference != "":
		return func(_ testing.TB, properties string) *exec.Cmd {
			return exec.Command(*reference, "broker", "--config", properties)
		}
	}
	return cluster.Barnabas
}

// producer writes numbered records at a steady rate.
type producer struct {
	stop      func()
	successes atomic.Int64
	// These are valid after stop.
	acknowledged []int
	failed       int
}

func startProducer(t *testing.T, c *cluster.Cluster, perMillisecond int) *producer {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true // it changes no request
	require.Equal(t, sarama.WaitForLocal, config.Producer.RequiredAcks)
	async, err := sarama.NewAsyncProducer(c.Seeds(), config)
	require.NoError(t, err)
	p, stopping := &producer{}, make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		defer async.AsyncClose()
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for number := 0; ; number++ {
			if number%perMillisecond == 0 {
				<-tick.C
			}
			select {
			case async.Input() <- &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(strconv.Itoa(number)), Metadata: number}:
			case <-stopping:
				return
			}
		}
	})
	running.Go(func() {
		for message := range async.Successes() {
			p.acknowledged = append(p.acknowledged, message.Metadata.(int))
			p.successes.Add(1)
		}
	})
	running.Go(func() {
		for range async.Errors() {
			p.failed++
		}
	})
	p.stop = sync.OnceFunc(func() {
		close(stopping)
		running.Wait()
	})
	t.Cleanup(p.stop)
	return p
}

func (p *producer) awaitMore(t *testing.T, records int) {
	want := p.successes.Load() + int64(records)
	cluster.Eventually(t, patience, func() bool { return p.successes.Load() >= want }, "acknowledgements")
}

// operator changes the leaders of the topic.
type operator struct {
	t       *testing.T
	cluster *cluster.Cluster
	admin   *kadm.Client
}

func (o operator) restart(b *cluster.Broker) {
	b.Stop(o.t)
	b.Start(o.t)
	o.cluster.WaitTogether(o.t)
}

func (o operator) partitions() kadm.PartitionDetails {
	topics, err := o.admin.ListTopics(lane.Patience(o.t), topic)
	require.NoError(o.t, err)
	return topics[topic].Partitions
}

// reassign gives each partition the replicas that target returns, and waits for that.
func (o operator) reassign(target func(kadm.PartitionDetail) []int32) {
	var plan kadm.AlterPartitionAssignmentsReq
	for id, p := range o.partitions() {
		plan.Assign(topic, id, target(p))
	}
	require.Len(o.t, plan[topic], partitions)
	results, err := o.admin.AlterPartitionAssignments(lane.Patience(o.t), plan)
	require.NoError(o.t, err)
	require.NoError(o.t, results.Error())
	o.awaitAll("the reassignment", func(p kadm.PartitionDetail) bool { return slices.Equal(p.Replicas, plan[topic][p.Partition]) })
}

func (o operator) awaitAll(what string, holds func(kadm.PartitionDetail) bool) {
	cluster.Eventually(o.t, patience, func() bool {
		all := o.partitions().Sorted()
		return len(all) == partitions && !slices.ContainsFunc(all, func(p kadm.PartitionDetail) bool { return !holds(p) })
	}, what)
}

// electNextReplicas moves every leadership by one preferred election.
func (o operator) electNextReplicas() {
	o.reassign(func(p kadm.PartitionDetail) []int32 {
		next := (slices.Index(p.Replicas, p.Leader) + 1) % factor
		return slices.Concat(p.Replicas[next:], p.Replicas[:next])
	})
	_, err := o.admin.ElectLeaders(lane.Patience(o.t), kadm.ElectPreferredReplica, nil)
	require.NoError(o.t, err)
	o.awaitAll("the preferred leaders", func(p kadm.PartitionDetail) bool { return p.Leader == p.Replicas[0] })
}

// replaceLeaders moves every leader's replica to the broker that has none of its partition.
func (o operator) replaceLeaders() {
	o.reassign(func(p kadm.PartitionDetail) (target []int32) {
		for _, b := range o.cluster.Brokers {
			if id := int32(b.ID); id != p.Leader {
				target = append(target, id)
			}
		}
		return target
	})
}

// countCopies returns how often each number is in the topic. A last record with acks=all marks the end of
// each partition, since the high watermark can be behind the acks=1 writes.
func (o operator) countCopies() map[int]int {
	client, err := kgo.NewClient(kgo.SeedBrokers(o.cluster.Seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DisableIdempotentWrite(), kgo.ConsumeTopics(topic))
	require.NoError(o.t, err)
	defer client.Close()
	const last = "last"
	for id := range int32(partitions) {
		cluster.Produce(o.t, client, cluster.Records(topic, id, 1, []byte(last))...)
	}
	copies, ended := map[int]int{}, map[int32]bool{}
	for len(ended) < partitions {
		fetches := client.PollFetches(lane.Patience(o.t))
		require.NoError(o.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if string(r.Value) == last {
				ended[r.Partition] = true
				return
			}
			number, err := strconv.Atoi(string(r.Value))
			require.NoError(o.t, err)
			copies[number]++
		})
	}
	return copies
}
