package host

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// minISR is the chart's min.insync.replicas.
const minISR = 2

// ledger is what "client load" has seen.
type ledger struct {
	acked, read []int
	waits       []time.Duration // for each acknowledgment, on the guest's clock
	isrs        []isrChange
	errors      []string
}

type isrChange struct {
	partition string
	from, to  []int
}

func parseLedger(t *testing.T, text string) ledger {
	t.Helper()
	numbers := func(words []string) (all []int) {
		for _, word := range words {
			n, err := strconv.Atoi(word)
			require.NoError(t, err)
			all = append(all, n)
		}
		return all
	}
	var l ledger
	isrs := map[string][]int{}
	// The client may be writing the last line.
	for line := range strings.Lines(text[:strings.LastIndex(text, "\n")+1]) {
		words := strings.Fields(line)
		require.Greater(t, len(words), 1, "the ledger has the line %q", line)
		switch words[0] {
		case "acked":
			values := numbers(words[1:])
			require.Len(t, values, 2, line)
			l.acked = append(l.acked, values[0])
			l.waits = append(l.waits, time.Duration(values[1])*time.Millisecond)
		case "read":
			l.read = append(l.read, numbers(words[1:])...)
		case "isr":
			change := isrChange{partition: words[1], from: isrs[words[1]], to: numbers(words[2:])}
			l.isrs = append(l.isrs, change)
			isrs[change.partition] = change.to
		default:
			l.errors = append(l.errors, strings.TrimSpace(line))
		}
	}
	return l
}

// absent returns the wanted numbers that were not found.
func absent(wanted, found []int) []int {
	has := map[int]bool{}
	for _, n := range found {
		has[n] = true
	}
	return slices.DeleteFunc(slices.Clone(wanted), func(n int) bool { return has[n] })
}

func belowMinISR(changes []isrChange) []isrChange {
	return slices.DeleteFunc(slices.Clone(changes), func(c isrChange) bool { return len(c.to) >= minISR })
}

func leftAnISR(changes []isrChange) []int {
	var brokers []int
	for _, c := range changes {
		brokers = append(brokers, absent(c.from, c.to)...)
	}
	slices.Sort(brokers)
	return slices.Compact(brokers)
}

func TestTheLedgerRevealsFaults(t *testing.T) {
	l := parseLedger(t, `isr events-0 0 1 2
acked 0 5
acked 1 5
read 1
isr events-0 0 2
isr events-0 2
error record 2: timed out
read 0`)
	assert.Equal(t, []int{0}, absent(l.acked, l.read))
	assert.Equal(t, []isrChange{{partition: "events-0", from: []int{0, 2}, to: []int{2}}}, belowMinISR(l.isrs))
	assert.Equal(t, []int{0, 1}, leftAnISR(l.isrs))
	assert.Equal(t, []string{"error record 2: timed out"}, l.errors)
}
