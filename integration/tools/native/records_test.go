package native

import (
	"encoding/json"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// edgeCaseRecords holds records, as JSON lines, with binary, empty or null keys, values and
// headers.
const edgeCaseRecords = `{"partition":0,"timestamp":1000,"headers":[{"key":"h","value":"1"},{"key":"h","value":null},{"key":"","value":""}],"key":"k","value":"text \u2028 <é>"}
{"partition":1,"timestamp":2000,"headers":[],"key":null,"value":""}
{"partition":1,"timestamp":3000,"headers":[{"key":"b","value":null,"value_base64":"gAA="}],"key":null,"key_base64":"/wA=","value":null}
{"partition":0,"timestamp":4000,"headers":[],"key":"","value":null,"value_base64":"w/8="}
`

type printedRecord struct {
	Partition int32
	Offset    int64
	Timestamp int64
	Headers   []any
	Key       any
	KeyBytes  any `json:"key_base64"`
	Value     any
	ValBytes  any `json:"value_base64"`
}

// consumeRecords runs a consume command and returns the printed records without their origin.
func (s *fixture) consumeRecords(call string) (list []printedRecord) {
	for line := range strings.SplitSeq(strings.TrimSpace(s.mustRun(call, "").stdout), "\n") {
		var p printedRecord
		require.NoError(s.t, json.Unmarshal([]byte(line), &p), line)
		list = append(list, p)
	}
	return list
}

func (s *fixture) mustRun(call, input string) toolResult {
	s.t.Helper()
	got := runWith(s.t, input, s.server, strings.Fields(call)...)
	require.Zero(s.t, got.code, "%s: %s%s", call, got.stdout, got.stderr)
	return got
}

// testProduceAndConsume produces and consumes records, and copies them unchanged to another topic.
func (s *fixture) testProduceAndConsume() {
	for _, topic := range []string{"raw", "copy"} {
		// Disable retention. It first runs 30 s after the start, and would delete the records dated
		// 1970.
		s.mustRun("topic create "+topic+" --partitions 2 --config retention.ms=-1", "")
	}
	assert.Equal(s.t, "Produced 4 records to raw.\n", s.mustRun("produce raw --input json-rows --keep-partition", edgeCaseRecords).stdout)
	first := s.mustRun("consume raw -o json-rows", "").stdout
	s.mustRun("produce copy --input json-rows --keep-partition", first)
	want, got := s.consumeRecords("consume raw -o json-rows"), s.consumeRecords("consume copy -o json-rows")
	require.Len(s.t, got, 4)
	assert.ElementsMatch(s.t, want, got)
	assert.Contains(s.t, got, printedRecord{Partition: 1, Offset: 1, Timestamp: 3000, Headers: []any{map[string]any{"key": "b", "value": nil, "value_base64": "gAA="}}, KeyBytes: "/wA="})
	assert.Contains(s.t, got, printedRecord{Partition: 1, Offset: 0, Timestamp: 2000, Headers: []any{}, Value: ""})

	for call, want := range map[string]string{
		"consume raw --tail 1 -f %T":                        "4000",
		"consume raw --partition 1 -f %o:%K:%V;":            "0:-1:0;1:2:-1;",
		"consume raw --partition 1 --from 1 -f %T":          "3000",
		"consume raw --grep-value ^text -f %k":              "k",
		"consume raw --header h=1 -f %h":                    "h=1,h=,=",
		"consume raw --from newest -f %v":                   "",
		"consume raw --since 1970-01-01T00:00:03.500 -f %T": "4000",
		"consume raw --until 1970-01-01T00:00:01.500 -f %T": "1000",
		"consume orders --partition 1 --tail 2 -f %v,":      "value 7,value 9,",
		"consume orders --partition 0 --max 1 -f %v":        "value 0",
		"consume raw --until 1970-01-01T00:00:01.500":       "0:0  1970-01-01T00:00:01.000Z  k  text \\u2028 <é>  [h=1 h=null =]\n",
	} {
		assert.Equal(s.t, want, s.mustRun(call, "").stdout, call)
	}
	s.mustRun("produce copy --partition 1", `{"name":"Zo\u00eb","says":"“hello”"}`+"\n")
	assert.Contains(s.t, s.mustRun("consume copy --grep-value Zoë -f %v", "").stdout, `Zo\u00eb`)
	assert.Contains(s.t, s.mustRun("consume copy --grep-value “name”", "").stderr, "no record matched, and the curly quotes of --grep-value “name” are part of the filter")
	assert.Empty(s.t, s.mustRun("consume copy --grep-value “hello”", "").stderr, "the quotes were meant")
	assert.Empty(s.t, s.mustRun("consume copy --grep-value absent", "").stderr)
	assert.Equal(s.t, "Produced 2 records to copy.\n", s.mustRun("produce copy --key-separator : --header a=b --partition 0", "x:1:2\ny:\n").stdout)
	assert.Equal(s.t, "x=1:2/a=b;y=/a=b;", s.mustRun("consume copy --partition 0 --from 2 -f %k=%v/%h;", "").stdout)
	bad := runWith(s.t, "a:1\nb\n", s.server, "produce", "copy", "--key-separator", ":")
	assert.Equal(s.t, 1, bad.code)
	assert.Contains(s.t, bad.stderr, `line 2: the key separator ":" is missing`)
	for _, call := range []string{"consume nope", "produce nope", "consume raw --partition 7"} {
		assert.Equal(s.t, 3, runWith(s.t, "", s.server, strings.Fields(call)...).code, call)
	}
	for _, topic := range []string{"raw", "copy"} {
		s.mustRun("config unset topic "+topic+" retention.ms", "")
	}
}

// testConfigCommands sets, shows, compares and deletes configs.
func (s *fixture) testConfigCommands() {
	get := func(call string) (list []struct{ Name, Value, Source, Default string }) {
		var d struct {
			Settings []struct{ Name, Value, Source, Default string }
		}
		require.NoError(s.t, json.Unmarshal([]byte(s.mustRun("config get "+call+" -o json", "").stdout), &d))
		return d.Settings
	}
	for _, c := range []struct{ entity, set, name, value, source string }{
		{"topic raw", "cleanup.policy=compact,delete", "cleanup.policy", "compact,delete", "topic"},
		{"broker default", "message.max.bytes=2000000", "message.max.bytes", "2000000", "all-brokers"},
		{"broker 1", "log.cleaner.threads=2", "log.cleaner.threads", "2", "broker"},
		{"user alice", "producer_byte_rate=1048576", "producer_byte_rate", "1048576", "user"},
		{"client default", "consumer_byte_rate=1000", "consumer_byte_rate", "1000", "client"},
	} {
		s.mustRun("config set "+c.entity+" "+c.set+" --dry-run", "")
		for _, one := range get(c.entity) {
			assert.NotEqual(s.t, c.source, one.Source, "%s: a dry run changes nothing", c.entity)
		}
		s.mustRun("config set "+c.entity+" "+c.set, "")
		// Poll, because a broker learns its configs from ZooKeeper with a delay.
		require.Eventually(s.t, func() bool {
			for _, one := range get(c.entity) {
				if one.Name == c.name {
					return one.Value == c.value && one.Source == c.source
				}
			}
			return false
		}, settle, pace, c.entity)
		s.mustRun("config unset "+c.entity+" "+c.name, "")
	}
	s.mustRun("config set topic raw retention.ms=60000", "")
	assert.Equal(s.t, "CONFIG        TOPIC raw  copy\nretention.ms  60000      604800000\n", s.mustRun("config diff topic raw copy", "").stdout)
	refused := runWith(s.t, "", s.server, "config", "set", "topic", "raw", "retention.ms=soon")
	assert.Equal(s.t, 1, refused.code)
	for _, call := range []string{"config get topic nope", "config get broker 9", "config get topic raw no.such", "elect nope"} {
		assert.Equal(s.t, 3, runWith(s.t, "", s.server, strings.Fields(call)...).code, call)
	}
	s.mustRun("elect --all", "")
	assert.Contains(s.t, s.mustRun("elect raw --unclean --dry-run", "").stderr, "No partition needs this election")
}
