package native

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/kafka/tooltest"
)

func TestContextListMarksTheCurrentCluster(t *testing.T) {
	t.Setenv("BARNABAS_CONTEXT", "b")
	file := tooltest.TempFile(t, `clusters: [{name: a, bootstrap-server: "a:9092", zookeeper: "a:2181"}, {name: b, bootstrap-server: "b:9092"}]`)
	assert.Equal(t, []string{"a - a:9092 a:2181", "b yes b:9092 -"}, program.Offline(t).Must(0, "context list --clusters-file", file).Rows())
}
