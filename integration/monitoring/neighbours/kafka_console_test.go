package neighbours

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
)

// kafkaConsoleCalls are command lines of kafka-console, a tool with its own JavaScript Kafka
// client.
var kafkaConsoleCalls = []string{
	"metadata", "list", "list --all", "config -r topic -n payments", "topic:create chatted -p 2 -r 3", "topic:create orders", "topic:create too-far -r 4",
	"topic:offsets orders", "topic:offsets orders 2020-01-01T00:00:04.500Z", "topic:offsets orders --group audit", "consume orders --snapshot -d raw", "topic:delete chatted",
}

func playKafkaConsole(s *scenario) {
	s.create(s.T, "chat", [][]int32{{1, 2}})
	run := func(call, stdin string) (string, int) {
		return s.try(stdin, s.program("node/node_modules/.bin/kafka-console"), append([]string{"-b", s.Bootstrap(), "-t", "60000"}, strings.Fields(call)...)...)
	}
	for _, call := range kafkaConsoleCalls {
		out, code := run(call, "")
		s.note("kafka-console "+call, fmt.Sprintf("%s\nexit code %d", sortedJSONLines(s, out), code))
		if call == "topic:create chatted -p 2 -r 3" {
			s.WaitWhole(s.T, "chatted", 2, 3)
		}
	}
	out, code := run("produce chat -d raw -H from:here", `{"key":"k","value":"said"}`+"\n")
	require.Zero(s, code, "%s", out)
	out, code = run("consume chat --snapshot -d raw", "")
	require.Zero(s, code, "%s", out)
	s.note("kafka-console consume chat", sortedJSONLines(s, out))
	s.delete("chat")
}

// sortedJSONLines sorts JSON lines in an order that does not depend on addresses.
func sortedJSONLines(s *scenario, text string) string {
	var documents []string
	for l := range strings.Lines(s.mask(text)) {
		documents = append(documents, canonicalJSON(strings.TrimSpace(l)))
	}
	slices.Sort(documents)
	return strings.Join(documents, "\n")
}
