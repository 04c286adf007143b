package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// integration/kafka/migration replaces several brokers under load. This test checks the pages' commands.
func TestAMigrationAndTheWayBackRunAsWritten(t *testing.T) {
	lane.Long(t)
	kafka := cluster.Kafka("3.9.1")
	c := cluster.StartProgram(t, kafka, zktest.Embedded(t).Addr(), 1, map[string]string{"zookeeper.session.timeout.ms": "18000"},
		func(int) map[string]string { return nil })
	dir, config := t.TempDir(), filepath.Join(filepath.Dir(c.Brokers[0].Dir), "server.properties")
	runEach(t, dir, c.Bootstrap(), "barnabas topic create orders --if-not-exists\necho before | barnabas produce orders\nbarnabas health")

	// The jars come without Kafka's scripts.
	start := "#!/bin/sh\n'" + strings.Join(kafka(t, config).Args, "' '") + "' >kafka.log 2>&1 &\n"
	require.NoError(t, os.Mkdir(filepath.Join(dir, "bin"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "bin/kafka-server-start.sh"), []byte(start), 0o700))

	variables := fmt.Sprintf("export BARNABAS_BOOTSTRAP=%s LOG_DIR=$PWD/logs; CONFIG=%s KAFKA_PID=%d KAFKA_HOME=$PWD VERSION=3.9\n",
		c.Bootstrap(), config, c.Brokers[0].PID())
	printed := runScript(t, dir, variables+commandsOf(t, "migration.md")+"echo between | barnabas produce orders\n"+
		commandsOf(t, "upgrade.md")+"until barnabas consume orders -f %v,; do sleep 1; done")
	assertPrinted(t, printed, "\nGO", "\nHEALTHY", "before,between,")
}
