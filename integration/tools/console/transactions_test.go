package console

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
)

func TestRecordsOfAbortedTransactionsAreMarked(t *testing.T) {
	c := sharedCluster(t)
	checkTransactions(&previewer{T: t, url: startConsole(t, c).URL}, c)
}

var transactionLabel = regexp.MustCompile(`>(aborted|committed|transaction open or unknown)<`)

// checkTransactions interleaves the transactions of two producers in one partition.
func checkTransactions(p *previewer, c *cluster.Cluster) {
	const topic, open = "transactions", "transaction open or unknown"
	plain := recordsTopicOn(p.T, c, topic, 1)
	producer := func(id string) *kgo.Client {
		client, _ := connect(p.T, c, kgo.DefaultProduceTopic(topic), kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
		require.NoError(p, client.BeginTransaction())
		return client
	}
	write := func(client *kgo.Client, value string) {
		require.NoError(p, client.ProduceSync(p.Context(), kgo.StringRecord(value)).FirstErr())
	}
	end := func(client *kgo.Client, how kgo.TransactionEndTry) {
		require.NoError(p, client.EndTransaction(p.Context(), how))
		require.NoError(p, client.BeginTransaction())
	}
	labels := func(path string, want ...string) {
		p.Helper()
		cluster.Eventually(p.T, patience, func(t *assert.CollectT) {
			var got []string
			for _, label := range transactionLabel.FindAllStringSubmatch(responseBody(p.url+path), -1) {
				got = append(got, label[1])
			}
			assert.Equal(t, want, got, path)
		})
	}
	a, b := producer("first"), producer("second")
	write(a, "tx-0")
	write(b, "tx-1")
	write(a, "tx-2")
	// Write other records in between, so that the transactions span several fetches.
	var between []*kgo.Record
	for range 2000 {
		between = append(between, kgo.StringRecord(strings.Repeat("x", 10)))
	}
	require.NoError(p, plain.ProduceSync(p.Context(), between...).FirstErr())
	write(a, "tx-3")
	end(a, kgo.TryAbort)
	end(b, kgo.TryCommit)
	write(a, "tx-4")
	end(a, kgo.TryCommit)
	write(b, "tx-5")

	const committed = "/topic/messages?name=" + topic + "&text=tx-"
	const search = committed + "&isolation=read_uncommitted"
	labels(committed, "committed", "committed")
	labels(search+"&from=oldest", "aborted", "committed", "aborted", "aborted", "committed", open)
	end(b, kgo.TryAbort)
	labels(search, "aborted", "committed", "aborted", "aborted", "committed", "aborted")
	labels("/topic/message?name="+topic+"&partition=0&offset=2", "aborted")
}
