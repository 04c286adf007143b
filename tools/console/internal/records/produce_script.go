package records

import (
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/console/internal/core"
)

// producerScript is the kafka-console-producer.sh command that writes r to the partition that the
// default partitioner chooses. The error says what the tool cannot do.
func producerScript(c *core.Console, r *kgo.Record) (string, error) {
	words := []string{"kafka-console-producer.sh", "--bootstrap-server", c.Bootstrap}
	if file := c.Connection().CommandConfig; file != "" {
		words = append(words, "--producer.config", file)
	}
	words = append(words, "--topic", r.Topic, "--sync") // without it a failed send exits with 0
	property := func(p string) { words = append(words, "--property", p) }

	var columns []string // of the input line, which tabs separate
	if len(r.Headers) > 0 {
		var pairs []string
		for _, h := range r.Headers {
			pairs = append(pairs, h.Key+"="+string(h.Value))
		}
		const separators = ",;#~@" // the tool takes a regular expression, in which these are literal
		all := strings.Join(pairs, "")
		i := strings.IndexFunc(separators, func(r rune) bool { return !strings.ContainsRune(all, r) })
		if i < 0 {
			return "", errors.New("needs a separator that these headers do not contain")
		}
		property("parse.headers=true")
		property("headers.key.separator==")
		if i > 0 {
			property("headers.separator=" + separators[i:i+1])
		}
		columns = append(columns, strings.Join(pairs, separators[i:i+1]))
	}
	if r.Key != nil {
		property("parse.key=true")
		columns = append(columns, string(r.Key))
	}
	if strings.Contains(strings.Join(columns, ""), "\t") {
		return "", errors.New("ends keys and headers at a tab")
	}
	value := string(r.Value)
	if r.Value == nil {
		for value = "NULL"; slices.ContainsFunc(columns, func(s string) bool { return strings.Contains(s, value) }); {
			value += "_"
		}
		property("null.marker=" + value)
	}
	columns = append(columns, value)
	if line := strings.Join(columns, "\t"); !utf8.ValidString(line) || sanitize(line) != line || strings.Contains(line, "\n") {
		return "", errors.New("reads one line of text per record")
	}
	format := strings.Repeat(`%s\t`, len(columns)-1) + `%s\n`
	return core.Command(append([]string{"printf", format}, columns...)...) + " | " + core.Command(words...), nil
}
