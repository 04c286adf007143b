package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/plan"
)

func TestOffsetResetFilesAreParsedLeniently(t *testing.T) {
	read := func(text string) (map[string]map[plan.Partition]int64, error) {
		return ReadResetFile(text, "g")
	}
	for _, text := range []string{"orders,0,1200,\n", "g,orders,0,1200,\n,,,\n", " orders , 0 , 1200 ", "orders;0;1200\n;;\n", "orders\t0\t1200", "orders,0,1\norders,0,1200"} {
		got, err := read(text)
		require.NoError(t, err, text)
		assert.Equal(t, map[string]map[plan.Partition]int64{"g": {{Topic: "orders"}: 1200}}, got, text)
	}
	for text, want := range map[string]string{
		"topic,partition,offset\n":     "line 1 of the file is a header",
		"orders,0,1\n\norders,1,x":     "line 3 of the file has no offset",
		"orders,0,-1":                  "line 1 of the file has the negative offset -1",
		"orders,0,5\rg,orders,1,-1001": "line 2 of the file has the negative offset -1001",
		"g,orders,0,":                  "line 1 of the file has no partition",
	} {
		_, err := read(text)
		assert.ErrorContains(t, err, want, text)
	}
}
