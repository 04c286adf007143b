package host

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

type finding struct {
	Rule, Severity, Summary string
	Partitions              []string
}

// lossRules are the findings about records that are lost, or may be.
var lossRules = []string{"data_loss", "possible_data_loss", "replicas_compared"}

// findings runs "barnabas health", whose exit code says no more than they do.
func (g *guest) findings(t *testing.T, bootstrap string) []finding {
	t.Helper()
	r := g.try(t, "barnabas health -o json --bootstrap-server "+bootstrap)
	var health struct{ Findings []finding }
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &health), r.stderr)
	require.Contains(t, []int{0, 5}, r.code, "%s%s", r.stdout, r.stderr)
	return health.Findings
}

func lossesAmong(findings []finding) []finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f finding) bool { return !slices.Contains(lossRules, f.Rule) })
}

// awaitHealthy requires that the cluster becomes healthy by itself, without even a doubt about its
// records.
func (g *guest) awaitHealthy(t *testing.T, bootstrap string) {
	t.Helper()
	g.run(t, "barnabas health --wait --timeout 3m --bootstrap-server "+bootstrap)
	require.Empty(t, lossesAmong(g.findings(t, bootstrap)))
}

type partition struct {
	Leader        int
	Replicas, ISR []int
}

func (g *guest) firstPartition(t *testing.T, bootstrap, topic string) partition {
	t.Helper()
	var described struct {
		Topics []struct{ Partitions []partition }
	}
	out := g.run(t, "barnabas topic describe --no-findings -o json --bootstrap-server "+bootstrap+" "+topic)
	require.NoError(t, json.Unmarshal([]byte(out), &described))
	require.Len(t, described.Topics, 1)
	require.NotEmpty(t, described.Topics[0].Partitions)
	return described.Topics[0].Partitions[0]
}
