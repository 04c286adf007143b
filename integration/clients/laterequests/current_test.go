package laterequests

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// In these scripts no request is late, though many look so. Three clients of one library run them,
// with its default client id. A step is a command for the first client, or:
//
//	other COMMAND  a command for the second client
//	admin COMMAND  a command for the admin client
//	swap           the coordinators and the topic's leader change places
//	settled        no transaction is open, and all markers are written
//
// Every command must succeed.
var currentScripts = []struct {
	name, steps, records string
	offset               int64
	mayRefuse            bool // a broker may refuse a request, which the client retries unseen
	adminTransactions    bool // needs the admin commands fence and abort
}{
	{name: "alter", steps: "admin connect; store 10; admin alter 5", offset: 5},
	{name: "alter-swap", steps: "admin connect; store 10; swap; admin alter 5", offset: 5},
	{name: "outside", steps: "store 10; other store 20; store 11; other store 5; store 12", offset: 12},
	{name: "outside-swap", steps: "store 10; other store 20; swap; store 5; swap; other store 3", offset: 3},
	{name: "member-swap", steps: "join; store 10; swap; store 5", offset: 5},
	{name: "member-back", steps: "join; store 10; swap; swap; store 5; leave; admin alter 3", offset: 3},
	{name: "consumer-swap", steps: "join consumer; store 10; swap; store 5; swap; store 7; leave; admin alter 3", offset: 3, mayRefuse: true},
	{name: "delete-swap", steps: "admin connect; store 10; swap; admin delete", offset: -1},
	{name: "producer-back", steps: "init; begin; send x; swap; swap; abort; begin; send a; commit", records: "a", offset: -1, mayRefuse: true},
	{name: "producer-swap", steps: "init; begin; send a; offset 1; commit; settled; swap; begin; offset 2; send b; commit",
		records: "a b", offset: 2, mayRefuse: true},
	{name: "fence", steps: "admin connect; init; admin fence; swap; admin fence", offset: -1, adminTransactions: true},
	{name: "abort-swap", steps: "admin connect; init; begin; send a; commit; settled; begin; send x; swap; admin abort; commit",
		records: "a", offset: -1, mayRefuse: true, adminTransactions: true},
}

type library struct {
	client, admin     func(t *testing.T, bootstrap string) client
	adminTransactions bool
}

func TestClientsThatShareAClientIDSeeNoError(t *testing.T) {
	s := &swappingCluster{testCluster: start(t), coordinator: 1, leader: 2}
	run := func(name string, l library) {
		t.Run(name, func(t *testing.T) {
			clients := map[string]client{"": l.client(t, s.bootstrap), "other": l.client(t, s.bootstrap), "admin": l.admin(t, s.bootstrap)}
			for _, script := range currentScripts {
				if script.adminTransactions && !l.adminTransactions || !canRun(name, script.steps) {
					continue
				}
				t.Run(script.name, func(t *testing.T) {
					id, before := script.name+"-"+name, s.refusals()
					s.createOn(t, id, s.leader)
					s.runSteps(t, clients, id, script.steps)
					if !script.mayRefuse {
						assert.Equal(t, before, s.refusals(), "connections closed as late")
					}
					s.awaitSettled(t, id)
					assert.Equal(t, script.records, s.committedRecords(t, id))
					assert.Equal(t, script.offset, s.committedOffset(t, id))
				})
			}
		})
	}
	run("franz-go", library{franzClient, franzAdmin, true})
	run("sarama", library{saramaClient, saramaAdmin, false})
	run("librdkafka", library{librdkafka, librdkafka, false})
	for _, version := range lane.Sample(t, []string{"3.9.1", "4.4.0"}, 1) {
		run("java-"+version, library{
			client: func(t *testing.T, bootstrap string) client { return javaClient(t, version, bootstrap) },
			admin: func(t *testing.T, bootstrap string) client {
				return javaProgram(t, version, "testdata/AdminCommands.java", bootstrap)
			},
			adminTransactions: true,
		})
	}
}

// swappingCluster is a testCluster whose brokers change roles while the clients stay connected.
type swappingCluster struct {
	*testCluster
	coordinator, leader int32
}

func (s *swappingCluster) runSteps(t *testing.T, clients map[string]client, id, steps string) {
	// Each client opens at its first step, so that the script decides the order of the connections.
	opened := map[string]bool{}
	run := func(name, step string) {
		if !opened[name] {
			opened[name] = true
			require.NoError(t, clients[name]("open", id))
		}
		command, arg, _ := strings.Cut(step, " ")
		require.NoError(t, clients[name](command, arg), "%s %s", name, step)
	}
	for step := range strings.SplitSeq(steps, "; ") {
		switch first, rest, _ := strings.Cut(step, " "); first {
		case "swap":
			s.swap(t, id)
		case "settled":
			s.awaitSettled(t, id)
		case "other", "admin":
			run(first, rest)
		default:
			run("", step)
		}
	}
}

// swap returns when both brokers know the new leaders, and the coordinators have loaded.
func (s *swappingCluster) swap(t *testing.T, topic string) {
	s.coordinator, s.leader = s.leader, s.coordinator
	leaders := map[string]int32{"__consumer_offsets": s.coordinator, "__transaction_state": s.coordinator, topic: s.leader}
	var plan kadm.AlterPartitionAssignmentsReq
	for name, leader := range leaders {
		plan.Assign(name, 0, []int32{leader})
	}
	ctx, admin := lane.Patience(t), kadm.NewClient(s.client)
	started, err := admin.AlterPartitionAssignments(ctx, plan)
	require.NoError(t, err)
	require.NoError(t, started.Error())
	for name, leader := range leaders {
		cluster.Eventually(t, waitTimeout, func(t *assert.CollectT) {
			topics, err := admin.ListTopicsWithInternal(ctx, name)
			require.NoError(t, err)
			require.Equal(t, []int32{leader}, topics[name].Partitions[0].Replicas)
		})
		s.cluster.WaitWhole(t, name, 1, 1)
	}
	s.awaitSettled(t, "none")
	s.committedOffset(t, "none")
}

// refusals counts the connections that the brokers have closed after a late request.
func (s *swappingCluster) refusals() (n int) {
	for _, b := range s.cluster.Brokers {
		n += strings.Count(b.LogTail(math.MaxInt), "a request that may be late")
	}
	return n
}
