package sharegroups

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

// The cases are subtests so that they share one Kafka. Each has its own groups and topics.
func TestResultsAreThoseOfKafka(t *testing.T) {
	seeds, err := strconv.ParseUint(cmp.Or(os.Getenv("BARNABAS_GROUP_SEEDS"), "2"), 10, 64)
	require.NoError(t, err, "BARNABAS_GROUP_SEEDS")
	peers := startPeers(t)
	compare := func(name string, play func(*script)) {
		t.Run(name, func(t *testing.T) {
			s := &script{t: t, peers: peers, name: name, lockMs: longMs}
			play(s)
			t.Logf("%d steps", len(s.history))
		})
	}
	compare("limits", playLimits) // first, while there are no other sessions
	compare("versions", playAPIVersions)
	compare("heartbeats", playHeartbeats)
	compare("topic-changes", playTopicChanges)
	compare("other-apis", playOtherGroupAPIs)
	compare("configs", playGroupConfigs)
	compare("sessions", playSessions)
	compare("partitions", playSessionPartitions)
	compare("acknowledgements", playInvalidAcknowledgements)
	compare("poison", playPoisonBatch)
	compare("lock-limit", playLockLimit)
	compare("expiry", playRenewalAndExpiry)
	compare("reload", playReload)
	compare("delete-records", playDeleteRecords)
	compare("offsets", playOffsets)
	compare("latest", func(s *script) { playAutoOffsetReset(s, "latest", 10) })
	compare("by-duration", func(s *script) { playAutoOffsetReset(s, "by_duration:PT1H", 5) })
	compare("dead-letters", playDeadLetters)
	compare("acls", playACLs)
	for seed := range seeds {
		random := func() *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }
		compare(fmt.Sprint("seeded-members-", seed), func(s *script) { playSeededMembers(s, random()) })
		compare(fmt.Sprint("seeded-delivery-", seed), func(s *script) { playSeededDelivery(s, random(), seed%2 == 0) })
		compare(fmt.Sprint("seeded-start-offset-", seed), func(s *script) { playSeededStartOffset(s, random()) })
		compare(fmt.Sprint("seeded-transactions-", seed), func(s *script) { playSeededTransactions(s, random(), seed%2 == 0) })
	}
	compare("client-java", runJavaConsumers)
	compare("client-python", runPythonConsumer)
	compare("client-backlog", runConsumersOfABacklog)
	if lane.Include(t, lane.InTurn(0, 3)) {
		compare("client-performance", runPerformanceConsumer)
	}
	if lane.Include(t, lane.InTurn(1, 3)) {
		compare("client-verifiable", runVerifiableConsumer)
	}
	if lane.Include(t, false) {
		compare("client-franz-go", runFranzGoTests)
	}
}
