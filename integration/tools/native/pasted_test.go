package native

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/integration/cluster"
)

func TestPastedAndMisspeltInputWorksOrIsNamed(t *testing.T) {
	s := newFixture(t, cluster.Barnabas)
	s.mustRun("topic create orders –partitions 2", "")
	const generate = "kafka-reassign-partitions --generate --broker-list 1 --topics-to-move-json-file "
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"kafka-topics —describe –topic orders", 0, "PartitionCount: 2"},
		{generate + inputFile(t, "{“topics”:\u00a0[{“topic”:“orders”}]}"), 0, `"topic":"orders"`},
		{generate + inputFile(t, "{‘topics’:[]}"), 1, "line 1, which has a curly quote (‘, U+2018) at column 2"},
		{generate + inputFile(t, `{"topics":[{"topic":"ordres"}]}`), 1, `Topic "ordres" does not exist. Did you mean orders?`},
		{generate + inputFile(t, `{"topics":[{"topic":"unlike"}]}`), 1, `Topic "unlike" does not exist.`},
		{"kafka-topics --describe --topic ordres", 1, "Did you mean orders?"},
		{"kafka-topics --create --topic “new”", 1, "the text after --topic has a curly quote (“, U+201C) at character 1"},
		{"topic describe “orders”", 3, "(did you mean orders?)\nNote: the argument"},
		{"topic list --no-such-flag a–b", 2, "a typographic dash (–, U+2013) at character 2"},
		{"config set topic orders “retention.ms=1d”", 1, "a curly quote (“, U+201C) at character 1"},
		{"group reset g --topic ordres --to-earliest --dry-run", 3, "topic ordres does not exist (did you mean orders?)"},
	} {
		got := s.call(t, c.line)
		assert.Equal(t, c.code, got.code, c.line)
		assert.Contains(t, got.stdout+got.stderr, c.want, c.line)
	}
	assert.Contains(t, run(t, s.server, "topic\u00a0list\u00a0–o\u00a0json").stdout, `"orders"`)
}
