package interop

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// oldToolSteps run the tools in kafka.admin; DIR has their input files. The tools write to
// ZooKeeper and do not wait for the controller, so a read-only step is repeated until it prints the
// wanted output.
var oldToolSteps = []struct {
	class, args, want string
	looks             bool
}{
	{"TopicCommand", "--create --topic TOPIC --replica-assignment 1:2 --config retention.ms=3600000", `Created topic`, false},
	{"TopicCommand", "--describe --topic TOPIC", `(?s)retention.ms=3600000.*Leader: 1\s+Replicas: 1,2\s+Isr: 1,2`, true},
	{"TopicCommand", "--alter --topic TOPIC --partitions 2", `Adding partitions succeeded`, false},
	{"TopicCommand", "--describe --topic TOPIC", `Partition: 1\s+Leader: \d`, true},
	{"ConfigCommand", "--alter --entity-type topics --entity-name TOPIC --add-config max.message.bytes=128000", `(?i)Completed updating config`, false},
	{"ConfigCommand", "--describe --entity-type topics --entity-name TOPIC", `max.message.bytes=128000`, true},
	{"ReassignPartitionsCommand", "--execute --reassignment-json-file DIR/move.json", `Successfully started`, false},
	{"ReassignPartitionsCommand", "--verify --reassignment-json-file DIR/move.json", `completed successfully|is complete`, true},
	{"TopicCommand", "--describe --topic TOPIC", `Partition: 0\s+Leader: 1\s+Replicas: 3,1\s`, true},
	{"PreferredReplicaLeaderElectionCommand", "", `Successfully started preferred replica election`, false},
	{"TopicCommand", "--describe --topic TOPIC", `Partition: 0\s+Leader: 3\s`, true},
	{"TopicCommand", "--delete --topic TOPIC", `marked for deletion`, false},
	{"TopicCommand", "--list", `^\s*$`, true},
}

// Tools with --zookeeper can read Barnabas's znodes, and its controller carries out their requests.
func TestKafkasOlderToolsAdministerThroughZooKeeper(t *testing.T) {
	t.Parallel()
	lane.Java(t)
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 3, map[string]string{"auto.leader.rebalance.enable": "false"})
	for i, version := range []string{"0.10.2.2", "1.1.1", "2.4.1", "2.8.2"} {
		t.Run(version, func(t *testing.T) {
			kafka, dir, topic := startToolJVM(t, version), t.TempDir(), fmt.Sprint("t", i)
			move := fmt.Appendf(nil, `{"version":1,"partitions":[{"topic":%q,"partition":0,"replicas":[3,1]}]}`, topic)
			require.NoError(t, os.WriteFile(filepath.Join(dir, "move.json"), move, 0o600))
			for _, step := range oldToolSteps {
				args := strings.Fields("--zookeeper " + c.ZooKeeper + " " + strings.NewReplacer("DIR", dir, "TOPIC", topic).Replace(step.args))
				want, deadline := regexp.MustCompile(step.want), time.Now().Add(patience)
				for {
					got := kafka.run(t, "kafka.admin."+step.class, args)
					if got.exit == 0 && want.MatchString(got.out) {
						break
					}
					require.True(t, step.looks && time.Now().Before(deadline), "%s %s: %+v", step.class, step.args, got)
				}
			}
		})
	}
}
