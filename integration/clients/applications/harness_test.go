package applications

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/tools/diagnose/finding"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

// patience exceeds the 5 minutes after which a finding ends at the latest.
const patience = 6 * time.Minute

// scene is a cluster on which incidents happen one after the other.
type scene struct {
	*testing.T
	*cluster.Cluster
	server string
	fixed  atomic.Bool // the present incident's remedy has been applied
}

func newScene(t *testing.T, brokers int, configs ...string) *scene {
	settings := map[string]string{
		"auto.create.topics.enable": "false", "offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
		"zookeeper.session.timeout.ms": "30000", "barnabas.broker.failure.timeout.ms": "0",
	}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		settings[name] = value
	}
	c := cluster.Start(t, zktest.Embedded(t).Addr(), brokers, settings)
	s := &scene{T: t, Cluster: c, server: c.Brokers[0].Addr}
	s.must("barnabas topic create orders empty")
	return s
}

// either returns the application's wrong value until the remedy, and then the right one.
func either[T any](s *scene, wrong, right T) T {
	if s.fixed.Load() {
		return right
	}
	return wrong
}

type incident struct {
	name    string
	attempt func() error // one run of the application; it is repeated
	fails   string       // a pattern of its error; "" if it notices nothing

	rule, says, advice string // of doctor's first entry; says is a pattern
	unhealthy          bool
	lingers            bool                    // the finding stays for some minutes
	remedy             func(f finding.Finding) // what the operator does, besides what either changes
}

func (s *scene) stage(in incident) {
	s.Log(in.name)
	s.fixed.Store(false)
	last, stop := s.repeat(in.attempt)
	defer stop()
	s.await(in.name+": the client's error", func() (bool, any) { return regexp.MustCompile(in.fails).MatchString(last()), last() })
	var first finding.Finding
	began := time.Now()
	s.await(in.name+": doctor's first entry", func() (bool, any) {
		found := s.doctor()
		if len(found) > 0 {
			first = found[0]
		}
		// After a single burst of errors, a client's finding would stay for a minute.
		lasted := in.unhealthy || time.Since(began) > 4*time.Second
		return first.Rule == in.rule && regexp.MustCompile(in.says).MatchString(first.Summary) && lasted, found
	})
	s.Logf("%s: %s\n%s %q", first.Rule, first.Summary, first.Advice, first.Commands)
	require.Contains(s, first.Advice, in.advice)
	s.await(in.name+": health's verdict", func() (bool, any) {
		out, err := s.shell("barnabas health")
		return (err != nil) == in.unhealthy, out
	})

	stop()
	if in.remedy != nil {
		in.remedy(first)
	}
	s.fixed.Store(true)
	last, stop = s.repeat(in.attempt)
	defer stop()
	s.await(in.name+": the client's success", func() (bool, any) { return last() == "<nil>", last() })
	s.await(in.name+": the end of the finding", func() (bool, any) {
		found := s.doctor()
		return in.lingers || !slices.ContainsFunc(found, func(f finding.Finding) bool { return f.Rule == in.rule }), found
	})
}

// repeat restarts an application until stop is called. last returns its latest result.
func (s *scene) repeat(attempt func() error) (last func() string, stop func()) {
	var result atomic.Value
	result.Store("no result yet")
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(700 * time.Millisecond) {
			result.Store(fmt.Sprint(attempt()))
		}
	})
	return func() string { return result.Load().(string) }, func() { cancel(); running.Wait() }
}

// await polls slowly, since most checks start a process.
func (s *scene) await(what string, check func() (ok bool, seen any)) {
	for deadline, polls := time.Now().Add(patience), 1; ; polls++ {
		ok, seen := check()
		if ok {
			return
		}
		require.True(s, time.Now().Before(deadline), "waiting for %s: %+v", what, seen)
		if polls%20 == 0 {
			s.Logf("still waiting for %s: %+v", what, seen)
		}
		time.Sleep(1500 * time.Millisecond)
	}
}

func (s *scene) shell(line string) (string, error) {
	cmd := exec.CommandContext(s.Context(), "sh", "-c", `barnabas() { "$BINARY" "$@"; }; `+line)
	cmd.Env = append(os.Environ(), "BINARY="+cluster.Binary(s), "BARNABAS_BOOTSTRAP="+s.server)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *scene) must(line string) string {
	out, err := s.shell(line)
	require.NoError(s, err, "%s: %s", line, out)
	return out
}

// doctor leaves out the findings about the test machine's disk.
func (s *scene) doctor() []finding.Finding {
	var report struct{ Findings []finding.Finding }
	s.await("doctor's report", func() (bool, any) {
		out, _ := s.shell("barnabas doctor -o json")
		return json.Unmarshal([]byte(out), &report) == nil, out
	})
	return slices.DeleteFunc(report.Findings, func(f finding.Finding) bool { return strings.HasPrefix(f.Rule, "disk_") })
}

func (s *scene) runCommands(f finding.Finding) {
	require.NotEmpty(s, f.Commands)
	s.must(strings.Join(f.Commands, " && "))
}

func (s *scene) advisedCommand(f finding.Finding) string {
	parts := strings.Split(f.Advice, "`")
	require.Len(s, parts, 3, f.Advice)
	return parts[1]
}

func (s *scene) runAdvice(f finding.Finding) { s.must(s.advisedCommand(f)) }

func (s *scene) restart(b *cluster.Broker, name, value string) {
	b.Kill(s)
	b.Set(name, value)
	b.Launch(s)
}

func (s *scene) program(input, name string, args ...string) error {
	ctx, cancel := context.WithTimeout(s.Context(), 30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// kcat produces one record with librdkafka.
func (s *scene) kcat(id, server, args string) error {
	return s.program("key:value\n", lane.Program(s, "kcat"),
		append([]string{"-P", "-b", server, "-X", "client.id=" + id, "-X", "message.timeout.ms=3000"}, strings.Fields(args)...)...)
}

func saramaConfig(id string) *sarama.Config {
	config := sarama.NewConfig()
	config.ClientID, config.Producer.Return.Successes, config.Producer.RequiredAcks = id, true, sarama.WaitForAll
	return config
}

func (s *scene) saramaSend(id string, m *sarama.ProducerMessage) error {
	producer, err := sarama.NewSyncProducer([]string{s.server}, saramaConfig(id))
	if err != nil {
		return err
	}
	defer producer.Close()
	_, _, err = producer.SendMessage(m)
	return err
}

// joiner is a sarama handler that leaves its group as soon as it has joined.
type joiner struct{ leave context.CancelFunc }

func (j joiner) Setup(sarama.ConsumerGroupSession) error { j.leave(); return nil }

func (joiner) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (joiner) ConsumeClaim(sarama.ConsumerGroupSession, sarama.ConsumerGroupClaim) error { return nil }

func (s *scene) saramaJoin(server, group string, config *sarama.Config) error {
	config.Metadata.Retry.Max, config.Consumer.Group.Rebalance.Retry.Max = 0, 0
	member, err := sarama.NewConsumerGroup([]string{server}, group, config)
	if err != nil {
		return err
	}
	defer member.Close()
	ctx, leave := context.WithCancel(s.Context())
	defer leave()
	return member.Consume(ctx, []string{"empty"}, joiner{leave})
}

// franz runs an application with a new franz-go client.
func (s *scene) franz(id string, run func(context.Context, *kgo.Client) error, opts ...kgo.Opt) error {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(s.server), kgo.ClientID(id)}, opts...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.Context(), 5*time.Second)
	defer cancel()
	return run(ctx, client)
}

func sending(r kgo.Record) func(context.Context, *kgo.Client) error {
	return func(ctx context.Context, client *kgo.Client) error { return client.ProduceSync(ctx, &r).FirstErr() }
}
