package compat

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

// auditLineV1 is version 1 of a line of the audit log, which users' scripts parse. Later releases
// may add fields.
const auditLineV1 = `time="*" level=info msg="Audit: IncrementalAlterConfigs done" address="*" broker=1 changes="retention.ms: (none) -> 86400000" client=barnabas part=audit principal="User:ANONYMOUS" resource="topic:TOPIC" software="*" via=request`

var (
	auditField    = regexp.MustCompile(`\w+=("[^"]*"|\S+)`)
	variableField = regexp.MustCompile(`\b(time="\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3}|address="127\.0\.0\.1:\d+|software="kgo )[^"]*"`)
)

// auditFields returns a line's fields, with * for the values that differ between runs.
func auditFields(line string) []string {
	masked := variableField.ReplaceAllStringFunc(line, func(field string) string {
		name, _, _ := strings.Cut(field, "=")
		return name + `="*"`
	})
	return auditField.FindAllString(masked, -1)
}

// Each version logs a change in the pinned form. The consoles change their version before the broker
// does, so each also gets the entries that the other has stored, and must not repeat them.
func TestAuditLinesAndTheirHistoryOutlastASwap(t *testing.T) {
	stopsSince(t, "1.2.0", func(t *testing.T, old *release, current tree, signal syscall.Signal) {
		c := startSmallCluster(t, old.tree, 1)
		b := c.Brokers[0]
		console := &consoleProcess{addr: cluster.FreeAddr(t), dir: t.TempDir(), bootstrap: c.Bootstrap()}
		var entries []string
		change := func(tools tree) {
			topic := fmt.Sprint("orders", len(entries))
			c.createOn(t, topic, nil, b)
			c.must(t, tools, "topic", "alter", topic, "--config", "retention.ms=86400000", "--yes")
			line := regexp.MustCompile(`.*Audit: IncrementalAlterConfigs.*topic:` + topic + `.*`).FindString(b.LogTail(1 << 30))
			assert.Subset(t, auditFields(line), auditFields(strings.Replace(auditLineV1, "TOPIC", topic, 1)))

			entries = append(entries, "IncrementalAlterConfigs topic:"+topic)
			page := console.await(t, "/history", entries[len(entries)-1])
			for _, entry := range entries {
				require.Equal(t, 1, strings.Count(page, entry), "%s in the history:\n%s", entry, page)
			}
		}

		console.start(t, old.tree)
		change(old.tree)
		for _, s := range old.swaps(current) {
			console.stop(signal)
			console.start(t, s.to)
			change(s.to)
			stopWith(t, b, signal)
			startAs(t, b, s.to)
			change(s.to)
		}
	})
}
