package logging

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/sirupsen/logrus"
)

// format renders an entry as one line.
type format func(logger string, e *logrus.Entry) []byte

var formats = map[string]format{"text": formatText, "kafka": formatKafka, "json": formatJSON}

// The time ends in the zone: Z, or an offset such as +01:00.
var textFormatter = &logrus.TextFormatter{FullTimestamp: true, TimestampFormat: "2006-01-02 15:04:05.000Z07:00", DisableColors: true}

func formatText(_ string, e *logrus.Entry) []byte {
	line, _ := textFormatter.Format(e) // never fails
	return line
}

// formatKafka is the layout of Kafka's log4j.properties, "[%d] %p %m (%c)", which log shippers
// parse. The entry's fields follow the message.
func formatKafka(logger string, e *logrus.Entry) []byte {
	suffix := " (" + logger + ")"
	line := fmt.Appendf(nil, "[%s] %s ", e.Time.Format("2006-01-02 15:04:05,000"), LevelName(e.Level))
	// Messages quote names that clients choose; a line break in one must not forge a line.
	for _, r := range strings.TrimSuffix(e.Message, suffix) {
		if unicode.IsControl(r) {
			quoted := strconv.QuoteRune(r)
			line = append(line, quoted[1:len(quoted)-1]...)
		} else {
			line = append(line, string(r)...)
		}
	}
	if !strings.HasSuffix(e.Message, suffix) { // such a line is Kafka's, and is matched whole
		for _, key := range slices.Sorted(maps.Keys(e.Data)) {
			if key == "part" { // the logger says it
				continue
			}
			value := fmt.Sprint(e.Data[key])
			if value == "" || strings.ContainsFunc(value, func(r rune) bool { return r <= ' ' || r == '"' || r > '~' }) {
				value = strconv.Quote(value)
			}
			line = fmt.Appendf(line, " %s=%s", key, value)
		}
	}
	return append(append(line, suffix...), '\n')
}

func formatJSON(logger string, e *logrus.Entry) []byte {
	fields := make(map[string]any, len(e.Data)+4)
	for key, value := range e.Data {
		switch value.(type) {
		case bool, int, int16, int32, int64, uint32, uint64:
			fields[key] = value
		default:
			fields[key] = fmt.Sprint(value)
		}
	}
	fields["time"] = e.Time.Format("2006-01-02T15:04:05.000Z07:00")
	fields["level"], fields["logger"], fields["message"] = LevelName(e.Level), logger, e.Message
	line, _ := json.Marshal(fields) // only strings, integers and booleans
	return append(line, '\n')
}
