package sharegroups

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/lane"
)

const (
	// With six partitions, an order that repeats after two or three requests would leave some out.
	backlogPartitions = 6
	// Each consumer reads this many records, in 24 fetches of the default size. Each partition has
	// as many, so none runs empty.
	backlogRecords = 12_000
	batchRecords   = 250
)

// stockClient consumes a backlog once in each mode. A mode is ACKNOWLEDGEMENT-COMMIT-ACQUIRE, and
// its group is PREFIX-MODE. The result has each mode's records by partition.
type stockClient struct {
	name    string
	modes   []string
	consume func(t *testing.T, p *peer, topic, prefix string, modes []string) map[string][]int
}

func modesOf(commits, acquireModes []string) (modes []string) {
	for _, acknowledgement := range []string{"implicit", "explicit"} {
		for _, commit := range commits {
			for _, acquire := range acquireModes {
				modes = append(modes, acknowledgement+"-"+commit+"-"+acquire)
			}
		}
	}
	return modes
}

// springDefaults is how Spring's listener container uses Java's client unless it is configured.
const springDefaults = "explicit-sync-batch_optimized"

// librdkafka has one acquire mode. franz-go has no asynchronous commit, since it sends
// acknowledgements by itself.
var stockClients = []stockClient{
	{"java", modesOf([]string{"poll", "sync", "async"}, []string{"batch_optimized", "record_limit"}), consumeWithJava},
	{"librdkafka", modesOf([]string{"poll", "sync", "async"}, []string{"batch_optimized"}), consumeWithPython},
	{"franz-go", modesOf([]string{"poll", "sync"}, []string{"batch_optimized", "record_limit"}), consumeWithFranzGo},
}

// runConsumersOfABacklog requires that no partition gets less than half of an even share. Kafka's
// shares are only logged.
func runConsumersOfABacklog(s *script) {
	s.createTopic(s.name, backlogPartitions)
	for partition := range int32(backlogPartitions) {
		s.produce(partition, slices.Repeat([]int{batchRecords}, 1+backlogRecords/batchRecords)...)
	}
	peers := s.peers[barnabas:]
	if lane.Include(s.t, false) {
		peers = s.peers
	}
	for _, client := range stockClients {
		for _, mode := range client.modes {
			group := s.name + "-" + client.name + "-" + mode
			configs := alterConfigs(group, "share.auto.offset.reset=earliest", fmt.Sprint("share.record.lock.duration.ms=", longMs))
			require.NotContains(s.t, s.request(configs), "Error")
		}
	}
	s.configure() // returns when this change applies, and with it the earlier ones
	for _, client := range stockClients {
		s.t.Run(client.name, func(t *testing.T) {
			prefix := s.name + "-" + client.name
			modes := lane.Sample(t, client.modes, 2)
			if !slices.Contains(modes, springDefaults) {
				modes = append(slices.Clone(modes), springDefaults)
			}
			for _, mode := range modes {
				loadPartitions(&script{t: t, peers: s.peers, name: prefix + "-" + mode}, s.name)
			}
			for _, p := range peers {
				counts := client.consume(t, p, s.name, prefix, modes)
				for _, mode := range modes {
					require.Len(t, counts[mode], backlogPartitions, mode)
					share := float64(slices.Min(counts[mode])*backlogPartitions) / float64(sum(counts[mode]))
					t.Logf("%v, %s: %v, at least %.0f %% of an even share", p, mode, counts[mode], 100*share)
					if p.index == barnabas {
						assert.GreaterOrEqual(t, share, 0.5, "%s: %v", mode, counts[mode])
					}
				}
			}
		})
	}
}

// loadPartitions finishes the first batch of each partition, in a session that stays open. Otherwise
// the shares would depend on how soon the broker has loaded each partition's state.
func loadPartitions(group *script, topic string) {
	group.initialize(group.name, backlogPartitions, topic)
	c := group.consumer("loader")
	for partition := range int32(backlogPartitions) {
		c.take(call{Topic: topic, Partition: partition, MaxRecords: batchRecords})
		done := call{Topic: topic, Partition: partition, Acks: acks(0, batchRecords-1, accept), Acknowledge: true}
		require.NotContains(group.t, c.do(done), "Error")
		c.do(call{Topic: topic, Partition: partition, Forget: []int32{partition}})
	}
}

func sum(counts []int) (total int) {
	for _, n := range counts {
		total += n
	}
	return total
}

// countsOf runs a program that prints the result of stockClient.consume as JSON.
func countsOf(t *testing.T, cmd *exec.Cmd, p *peer, topic, prefix string, modes []string) (counts map[string][]int) {
	cmd.Args = append(cmd.Args, p.addr, topic, fmt.Sprint(backlogPartitions), fmt.Sprint(backlogRecords), prefix)
	cmd.Args = append(cmd.Args, modes...)
	out := output(t, cmd)
	require.NoError(t, json.Unmarshal([]byte(out), &counts), out)
	return counts
}

func consumeWithJava(t *testing.T, p *peer, topic, prefix string, modes []string) map[string][]int {
	return countsOf(t, java(t, "4.4.0", "testdata/Backlog.java"), p, topic, prefix, modes)
}

func consumeWithPython(t *testing.T, p *peer, topic, prefix string, modes []string) map[string][]int {
	home := os.Getenv("BARNABAS_PYTHON")
	lane.Need(t, home != "", "a Python environment with confluent-kafka in BARNABAS_PYTHON")
	return countsOf(t, exec.CommandContext(lane.Patience(t), filepath.Join(home, "bin", "python"), "testdata/backlog.py"), p, topic, prefix, modes)
}

func consumeWithFranzGo(t *testing.T, p *peer, topic, prefix string, modes []string) map[string][]int {
	all := map[string][]int{}
	for _, mode := range modes {
		opts := []kgo.Opt{kgo.ShareGroup(prefix + "-" + mode), kgo.ConsumeTopics(topic)}
		if strings.HasSuffix(mode, "record_limit") {
			opts = append(opts, kgo.ShareMaxRecordsStrict())
		}
		client, counts := p.newClient(t, opts...), make([]int, backlogPartitions)
		for ctx := lane.Patience(t); sum(counts) < backlogRecords; {
			fetches := client.PollFetches(ctx)
			require.NoError(t, fetches.Err(), mode)
			for r := range fetches.RecordsAll() {
				counts[r.Partition]++
				if strings.HasPrefix(mode, "explicit") {
					r.Ack(kgo.AckAccept)
				}
			}
			if strings.Contains(mode, "-sync-") {
				require.NoError(t, client.FlushAcks(ctx), mode)
			}
		}
		client.Close()
		all[mode] = counts
	}
	return all
}
