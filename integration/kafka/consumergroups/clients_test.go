package consumergroups

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

func TestClientsConsumeAndProduceInTransactions(t *testing.T) {
	c := start(t, 1)
	t.Run("franz-go", func(t *testing.T) {
		s, err := kgo.NewGroupTransactSession(append(memberOptions("franz"), kgo.SeedBrokers(c.Seeds()...), kgo.TransactionalID("franz"))...)
		require.NoError(t, err)
		defer s.Close()
		for n, ctx := 0, testContext(t); n < records; {
			fetches := s.PollFetches(ctx)
			require.NoError(t, fetches.Err())
			require.NoError(t, s.Begin())
			fetches.EachRecord(func(r *kgo.Record) { s.Produce(ctx, &kgo.Record{Topic: "out", Value: r.Value}, nil) })
			committed, err := s.End(ctx, kgo.TryCommit)
			require.NoError(t, err)
			if committed {
				n += fetches.NumRecords()
			}
		}
		awaitCommitted(t, c, "franz")
		groups, err := kadm.NewClient(s.Client()).ListGroupsByType(t.Context(), []string{"consumer"})
		require.NoError(t, err)
		require.Contains(t, groups, "franz")
	})
	t.Run("kafka-console-consumer and kafka-consumer-groups", func(t *testing.T) {
		out, code := run(t, cluster.Binary(t), "kafka-console-consumer", "--bootstrap-server", c.Bootstrap(), "--topic", "in", "--group", "console",
			"--from-beginning", "--max-messages", strconv.Itoa(records), "--consumer-property", "group.protocol=consumer")
		require.Zero(t, code, out)
		awaitCommitted(t, c, "console")
		groups, err := kadm.NewClient(connect(t, c)).ListGroupsByType(t.Context(), []string{"consumer"})
		require.NoError(t, err)
		require.Contains(t, groups, "console")

		consumeAll(t, connect(t, c, append(memberOptions("live"), kgo.ClientID("reader"))...))
		out, code = run(t, cluster.Binary(t), "kafka-consumer-groups", "--bootstrap-server", c.Bootstrap(), "--describe", "--group", "live")
		require.Zero(t, code, out)
		require.Regexp(t, `live +in +3 +10 +10 +0 .* reader`, out)
	})
	t.Run("librdkafka", func(t *testing.T) {
		python := filepath.Join(os.Getenv("BARNABAS_PYTHON"), "bin", "python")
		lane.Need(t, os.Getenv("BARNABAS_PYTHON") != "", "a Python environment with confluent-kafka in BARNABAS_PYTHON")
		out, code := run(t, python, "testdata/copy_records.py", c.Bootstrap(), strconv.Itoa(records))
		require.Zero(t, code, out)
		awaitCommitted(t, c, "python")
	})
	t.Run("Java", func(t *testing.T) {
		require.Contains(t, java(t, "testdata/Copy.java", c.Bootstrap(), strconv.Itoa(records)), "type=Consumer partitions=4")
		awaitCommitted(t, c, "java")
	})
	t.Run("Kafka's dump tool decodes the records", func(t *testing.T) {
		out := dumpOffsets(t, c)
		for _, field := range []string{`"metadataHash":`, `"subscribedTopicNames":["in"]`, `"assignmentEpoch":2`, `"assignmentEpochs":[2,2,2,2]`, `"topics":["in"]`} {
			assert.Contains(t, out, field)
		}
	})
}

func TestMembersKeepTheirPartitionsOverACoordinatorRestart(t *testing.T) {
	c := start(t, 1)
	first := connect(t, c, memberOptions("g")...)
	consumeAll(t, first)
	second, adm, ctx := connect(t, c, memberOptions("g")...), kadm.NewClient(connect(t, c)), testContext(t)
	stable := func(members, each int) (g kadm.DescribedConsumerGroup) {
		cluster.Eventually(t, patience, func(t *assert.CollectT) {
			groups, err := adm.DescribeConsumerGroups(ctx, "g")
			require.NoError(t, err)
			g = groups["g"]
			require.Equal(t, "Stable", g.State)
			require.Len(t, g.Members, members)
			for _, m := range g.Members {
				require.Len(t, m.Assignment["in"], each)
			}
		})
		return g
	}
	before := stable(2, 2)
	c.Brokers[0].Stop(t)
	c.Brokers[0].Start(t)
	c.Brokers[0].WaitReady(t)
	require.Equal(t, before.Members, stable(2, 2).Members)

	second.Close()
	grown, err := adm.UpdatePartitions(ctx, 6, "in")
	require.NoError(t, err)
	require.NoError(t, grown.Error())
	stable(1, 6)
	awaitCommitted(t, c, "g")
}
