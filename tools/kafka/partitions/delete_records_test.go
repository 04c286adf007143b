package partitions

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/kafka/cli"
)

func TestOffsetsToDeleteAreReadStrictly(t *testing.T) {
	for text, want := range map[string]string{
		`{}`:            "Missing partitions field",
		`{"version":3}`: "Not supported version field value 3",
		`{"partitions":[{"topic":"t","partition":0}]}`:                                                   "No such field exists: `offset` at partitions[0]",
		`{"partitions":[{"topic":"t","partition":0,"offset":-2}]}`:                                       "Expected a whole number from -1 to 9223372036854775807 at partitions[0].offset, but it is -2",
		`{"partitions":[{"topic":"t","partition":0,"offset":1},{"topic":"t","partition":0,"offset":2}]}`: "Offset json file contains duplicate topic partitions: t-0",
	} {
		v, err := cli.ParseJSON([]byte(text))
		require.NoError(t, err)
		_, _, err = readOffsetsToDelete(v)
		assert.EqualError(t, err, want)
	}
}
