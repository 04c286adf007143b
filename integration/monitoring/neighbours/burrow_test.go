package neighbours

import (
	"encoding/json"
	"fmt"
	"sort"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// Burrow reads __consumer_offsets directly, watches the offsets of old groups in ZooKeeper, and
// evaluates groups from their commit history. Debian's build is from 2019: it uses Kafka 2.0's
// requests and cannot decode current member metadata.

const burrowFile = `
[general]
pidfile = "burrow.pid"
[logging]
level = "warn"
[zookeeper]
servers = [ %[2]q ]
timeout = 6
root-path = "/burrow"
[client-profile.ours]
client-id = "burrow"
kafka-version = "2.0.0"
[cluster.here]
class-name = "kafka"
servers = %[1]s
client-profile = "ours"
topic-refresh = 1
offset-refresh = 1
[consumer.topic]
class-name = "kafka"
cluster = "here"
servers = %[1]s
client-profile = "ours"
group-blacklist = "^(burrow|kminion|offset_mon).*$"
[consumer.zookeeper]
class-name = "kafka_zk"
cluster = "here"
servers = [ %[2]q ]
zookeeper-timeout = 30
group-whitelist = "^old-.*$"
[httpserver.web]
address = "127.0.0.1:%[3]d"
[storage.memory]
class-name = "inmemory"
intervals = 3
workers = 1
[evaluator.judge]
class-name = "caching"
expire-cache = 1
[notifier.nobody]
class-name = "null"
interval = 1
template-open = "open.tmpl"
`

func playBurrow(s *scenario) {
	seeds, err := json.Marshal(s.Seeds())
	require.NoError(s, err)
	port := lane.Port(s)
	s.writeFile("burrow.toml", fmt.Sprintf(burrowFile, seeds, s.ZooKeeper, port))
	s.writeFile("open.tmpl", "{{.Group}}")
	s.join(s.T, "passing", "").Close()
	s.serve(lane.Program(s, "Burrow"), "--config-dir", s.dir)
	ask := func(path string, is func(body string) bool) string {
		return s.await("http://127.0.0.1:"+strconv.Itoa(port)+path, is)
	}
	const group = "/v3/kafka/here/consumer/"

	// Burrow panics on a query for a topic while it has the offsets of only some partitions. It
	// evaluates a partition of a group only once it has that offset, so wait for all four.
	ask(group+audit+"/status", allOf(`(?:"STOP".*){4}`))
	s.note("Burrow of a topic", ask("/v3/kafka/here/topic/"+orders, allOf(`"offsets":\[10,10,10,10\]`)))
	// Burrow also evaluates a group while it still reads its commits. Wait until the group and its four
	// partitions have all three.
	const complete = `(?:"complete":1\b.*){5}`
	s.note("Burrow of a group that keeps up", groupStatus(s, ask(group+billing+"/lag", allOf(complete, `"status":"OK"`))))
	s.note("Burrow of a group that stopped", groupStatus(s, ask(group+audit+"/status", allOf(complete, `(?:"STOP".*){4}`, `"totallag":24`))))
	s.note("Burrow of a group with a member", groupStatus(s, ask(group+live+"/lag", allOf(`"totallag":0`))))
	s.note("Burrow of a group whose member went", groupStatus(s, ask(group+"passing/lag", allOf(`"totallag":0`))))
	s.note("Burrow of the consumers of a topic", sortedGroups(s, ask("/v3/kafka/here/topic/"+payments+"/consumers", allOf(live))))

	// Create a pre-0.9 group, with its offsets in ZooKeeper, while Burrow is watching.
	s.put("/consumers/old-hand/offsets/"+orders+"/0", "4")
	ask("/v3/kafka/here/consumer", allOf(`"old-hand"`))
	// Wait for the status STOP. Burrow reports STALL instead if it evaluates the group in the same
	// millisecond as the group's only commit.
	s.note("Burrow of an old group", groupStatus(s, ask(group+"old-hand/lag", allOf(`"current_lag":6`, `"status":"STOP"`))))
	cluster.Eventually(s, patience, func() bool { return len(s.children("/burrow")) > 0 }, "Burrow has its lock")
	s.note("what Burrow keeps", strings.Join(s.children("/burrow"), " "))
}

// groupStatus returns Burrow's evaluation of a group, with sorted partitions and without times.
func groupStatus(s *scenario, response string) string {
	s.Helper()
	var a struct {
		Status struct {
			Group, Status string
			Complete      float64
			TotalLag      uint64
			Count         int `json:"partition_count"`
			Partitions    []struct {
				Topic, Owner, Status string
				Client               string `json:"client_id"`
				Partition            int
				Lag                  uint64 `json:"current_lag"`
				Complete             float64
				Start, End           struct{ Offset int64 }
			}
		}
	}
	require.NoError(s, json.Unmarshal([]byte(response), &a))
	sort.Slice(a.Status.Partitions, func(i, j int) bool { return a.Status.Partitions[i].Partition < a.Status.Partitions[j].Partition })
	return fmt.Sprintf("%+v", a.Status)
}

// sortedGroups returns the sorted groups of a response.
func sortedGroups(s *scenario, response string) string {
	s.Helper()
	var a struct{ Consumers []string }
	require.NoError(s, json.Unmarshal([]byte(response), &a))
	sort.Strings(a.Consumers)
	return strings.Join(a.Consumers, " ")
}
