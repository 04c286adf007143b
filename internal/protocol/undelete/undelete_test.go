package undelete

import (
	"encoding/json"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheExamplesOfTheFormatPageRoundTrip(t *testing.T) {
	page, err := os.ReadFile("FORMAT.md")
	require.NoError(t, err)
	examples := regexp.MustCompile("```json\n(.*)\n").FindAllSubmatch(page, -1)
	require.Len(t, examples, 2)
	record, err := DecodeRecord(examples[0][1])
	require.NoError(t, err)
	assert.Equal(t, string(examples[0][1]), string(record.Encode()))
	var note Note
	require.NoError(t, json.Unmarshal(examples[1][1], &note))
	assert.Equal(t, string(examples[1][1]), string(Encode(note)))
}

func TestInvalidRecordsAreRefused(t *testing.T) {
	for _, data := range []string{"", "null", `{"version":2}`, `{"version":1,"topic":"t"}`, `{"version":1,"topic":"t","partitions":{"0":{}}}`,
		`{"version":1,"topic":"a/b","partitions":{"0":{"replicas":[1]}}}`} {
		_, err := DecodeRecord([]byte(data))
		assert.Error(t, err, data)
	}
}

func TestTheFilterRejectsOnlyWhatAStepHasOvertaken(t *testing.T) {
	var f LateRequestFilter
	for _, r := range []struct {
		why                 string
		controller          int32
		brokerEpoch, serial int64
		admitted            bool
	}{
		{"the deletion", 1, 10, 0, true}, {"a step", 1, 10, 3, true}, {"its retry", 1, 10, 3, true}, {"the deletion, late", 1, 10, 0, false},
		{"an older registration", 1, 9, 0, true}, {"still late", 1, 10, 2, false}, {"the next controller", 2, 10, 0, true},
	} {
		applied := false
		assert.Equal(t, r.admitted, f.Admit(r.controller, r.brokerEpoch, r.serial, func() { applied = true }), r.why)
		assert.Equal(t, r.admitted, applied, r.why)
	}
}
