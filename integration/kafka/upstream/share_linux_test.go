package upstream

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// shareMethods has the number of test methods in each class of Kafka 4.4.0.
var shareMethods = map[string]int{
	"kafka.server.ShareFetchAcknowledgeRequestTest": 27,
	"kafka.server.ShareGroupHeartbeatRequestTest":   9,
	"kafka.server.ShareGroupDescribeRequestTest":    2,
}

func TestKafkasShareRequestTestsPass(t *testing.T) {
	args := []string{"shim.RunShareTests", *casePattern}
	for class := range shareMethods {
		if lane.Include(t, false) {
			args = append(args, class)
		}
	}
	if !lane.All() {
		return
	}
	w, classPath := newWorkDir(t), "classes:"+lane.KafkaJars(t, "tests-4.4.0")+"/*"
	testdata, err := filepath.Abs("testdata")
	require.NoError(t, err)
	sources, _ := filepath.Glob(filepath.Join(testdata, "share", "*.java"))
	w.compile(classPath, append(sources, filepath.Join(testdata, "shim", "Facades.java")))
	ran, seen := map[string]int{}, map[testCase]bool{}
	for _, r := range w.runIsolated(classPath, args...) {
		if !seen[r.testCase] {
			seen[r.testCase] = true
			ran[r.class]++
		}
		if strings.HasSuffix(r.name, "WhenConfigsDisabled") {
			// These expect UNSUPPORTED_VERSION. Without share groups, Barnabas does not list the APIs,
			// and closes the connection as Kafka does in ZooKeeper mode.
			assert.Contains(t, r.reason, "EOFException", "%v", r)
		} else {
			assert.True(t, r.verdict == passed, "%v", r)
		}
	}
	if *casePattern == "" {
		assert.Equal(t, shareMethods, ran)
	}
}
