package applications

import (
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/tools/diagnose/finding"
)

func (s *scene) awaitNote(rule, says string) {
	s.await("the note "+rule, func() (bool, any) {
		found := s.doctor()
		return slices.ContainsFunc(found, func(f finding.Finding) bool {
			return f.Rule == rule && f.Severity == finding.Note && strings.Contains(f.Summary, says)
		}), found
	})
}

// leaveTransactionOpen writes to a topic that no group consumes.
func (s *scene) leaveTransactionOpen(id, topic string) {
	s.must("barnabas topic create " + topic)
	client, err := kgo.NewClient(kgo.SeedBrokers(s.server), kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
	require.NoError(s, err)
	s.Cleanup(client.Close)
	require.NoError(s, client.BeginTransaction())
	cluster.Produce(s.T, client, &kgo.Record{Topic: topic})
}
