package host

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// recordsPerTransaction is what the client writes in each transaction.
const recordsPerTransaction = 6

type record struct {
	topic     string
	partition int
	offset    int64
	key       string
	value     string // LABEL-ROUND-INDEX
}

func (r record) partitionName() string { return fmt.Sprintf("%s-%d", r.topic, r.partition) }

// report is what the client has had acknowledged, or what it has read.
type report struct {
	records []record
	commit  int64 // the group's highest offset
}

func parseReport(t *testing.T, text string) report {
	t.Helper()
	var parsed report
	// The power cut may have ended the last line early.
	for line := range strings.Lines(text[:strings.LastIndex(text, "\n")+1]) {
		if strings.HasPrefix(line, "commit ") {
			var offset int64
			_, err := fmt.Sscanf(line, "commit %d", &offset)
			require.NoError(t, err, line)
			parsed.commit = max(parsed.commit, offset)
			continue
		}
		var r record
		_, err := fmt.Sscanf(line, "record %s %d %d %s %s", &r.topic, &r.partition, &r.offset, &r.key, &r.value)
		require.NoError(t, err, line)
		parsed.records = append(parsed.records, r)
	}
	return parsed
}

func (p report) count(topic string) int {
	n := 0
	for _, r := range p.records {
		if r.topic == topic {
			n++
		}
	}
	return n
}

// missingFrom returns the records that were not found at their offsets, unless compaction has
// replaced them.
func (p report) missingFrom(found report) []record {
	return slices.DeleteFunc(slices.Clone(p.records), func(r record) bool {
		return slices.ContainsFunc(found.records, func(f record) bool {
			replaces := r.topic == "compact" && f.topic == r.topic && f.partition == r.partition && f.key == r.key && f.offset > r.offset
			return f == r || replaces
		})
	})
}

// followed returns the lost records whose partition has a record at their offset or a later one.
func (p report) followed(lost []record) []record {
	ends := map[string]int64{}
	for _, r := range p.records {
		ends[r.partitionName()] = max(ends[r.partitionName()], r.offset+1)
	}
	return slices.DeleteFunc(slices.Clone(lost), func(r record) bool { return r.offset >= ends[r.partitionName()] })
}

func (p report) duplicates() []record {
	var duplicates []record
	seen := map[[2]string]bool{}
	for _, r := range p.records {
		id := [2]string{r.topic, r.value}
		if seen[id] {
			duplicates = append(duplicates, r)
		}
		seen[id] = true
	}
	return duplicates
}

// brokenTransactions returns those that are visible in part, or although they were aborted.
func (p report) brokenTransactions() []string {
	sizes := map[string]int{}
	for _, r := range p.records {
		if r.topic == "transactions" {
			sizes[r.value[:strings.LastIndex(r.value, "-")]]++
		}
	}
	var broken []string
	for name, size := range sizes {
		if size != recordsPerTransaction || strings.HasPrefix(name, "aborted") {
			broken = append(broken, name)
		}
	}
	return broken
}

func TestTheReportsRevealFaults(t *testing.T) {
	acknowledged := parseReport(t, `record plain 0 0 k hole-0-0
record plain 0 1 k kept-0-1
record plain 0 2 k end-0-2
record compact 0 0 k replaced-0-0
commit 7
record plain 0 3 k cut`)
	found := parseReport(t, `record plain 0 1 k kept-0-1
record plain 1 0 k kept-0-1
record compact 0 5 k newer-1-0
record transactions 0 0 k committed-4-0
`)
	lost := acknowledged.missingFrom(found)
	assert.Equal(t, []record{acknowledged.records[0], acknowledged.records[2]}, lost)
	assert.Equal(t, lost[:1], found.followed(lost))
	assert.Equal(t, found.records[1:2], found.duplicates())
	assert.Equal(t, []string{"committed-4"}, found.brokenTransactions())
	assert.EqualValues(t, 7, acknowledged.commit)
}
