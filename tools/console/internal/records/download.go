package records

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/base/printable"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/decode"
)

// downloadedRecord is a row of a download. A key or value that is not UTF-8 is in base64.
type downloadedRecord struct {
	Topic     string             `json:"topic"`
	Partition int32              `json:"partition"`
	Offset    int64              `json:"offset"`
	Timestamp int64              `json:"timestamp"`
	Key       *string            `json:"key"`
	KeyBytes  []byte             `json:"key_base64,omitempty"`
	Value     *string            `json:"value"`
	Bytes     []byte             `json:"value_base64,omitempty"`
	Headers   []downloadedHeader `json:"headers"`
	Marker    string             `json:"marker,omitempty"` // commit or abort

	// Only with format=decoded, because `barnabas produce` refuses unknown fields.
	KeyDecoded   any    `json:"key_decoded,omitempty"`
	ValueDecoded any    `json:"value_decoded,omitempty"`
	KeyWarning   string `json:"key_warning,omitempty"`
	ValueWarning string `json:"value_warning,omitempty"`
	Aborted      bool   `json:"aborted,omitempty"`
}

type downloadedHeader struct {
	Key   string `json:"key"`
	Value []byte `json:"value_base64"`
}

const jsonLinesType = "application/x-ndjson; charset=utf-8"

// recordDownloads are the content type and the file extension of each format.
var recordDownloads = map[string][2]string{"json": {jsonLinesType, "json"}, "decoded": {jsonLinesType, "json"}, "csv": {"text/csv; charset=utf-8", "csv"}}

func downloadMessages(c *core.Console, w http.ResponseWriter, req core.Request, data any) bool {
	d, format := data.(*messagesData), req.Get("format")
	kind, known := recordDownloads[format]
	if !known {
		return false
	}
	w.Header().Set("Content-Type", kind[0])
	w.Header().Set("Content-Disposition", `attachment; filename="`+d.Name+"."+kind[1]+`"`) // topic names need no quoting
	if n := len(d.Found.Faults); n > 0 {
		w.Header().Set("Barnabas-Unread-Partitions", strconv.Itoa(n))
	}
	if n := len(d.Found.Open); n > 0 {
		w.Header().Set("Barnabas-Open-Transactions", strconv.Itoa(n))
	}
	if d.Found.Paused {
		w.Header().Set("Link", "<"+c.Prefix+d.Onward+`>; rel="next"`)
	}
	ctx, cancel := context.WithTimeout(c.Running, core.RequestTimeout)
	defer cancel()
	if format == "csv" {
		writeCSV(ctx, w, d)
		return true
	}
	rows := json.NewEncoder(w)
	rows.SetEscapeHTML(false)
	for _, r := range d.Found.records {
		row := downloadedRecordOf(r)
		if format == "decoded" && row.Marker == "" {
			row.Aborted = d.outcomes[r] == outcomeAborted
			key, value := d.Decoder.Key(ctx, r), d.Decoder.Value(ctx, r)
			row.KeyDecoded, row.ValueDecoded = key.JSONValue(), value.JSONValue()
			row.KeyWarning, row.ValueWarning = key.Problem(), value.Problem()
		}
		if rows.Encode(row) != nil {
			break // the client has disconnected
		}
	}
	return true
}

func downloadedRecordOf(r *kgo.Record) downloadedRecord {
	row := downloadedRecord{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), Headers: []downloadedHeader{}}
	row.Key, row.KeyBytes = textOrBytes(r.Key)
	row.Value, row.Bytes = textOrBytes(r.Value)
	for _, h := range r.Headers {
		row.Headers = append(row.Headers, downloadedHeader{h.Key, h.Value})
	}
	if r.Attrs.IsControl() {
		row.Marker = markerType(r.Key)
	}
	return row
}

func textOrBytes(b []byte) (*string, []byte) {
	switch {
	case b == nil:
		return nil, nil
	case !utf8.Valid(b):
		return nil, b
	}
	text := string(b)
	return &text, nil
}

// writeCSV omits transaction markers, for which it has no column.
func writeCSV(ctx context.Context, w http.ResponseWriter, d *messagesData) {
	text := func(b []byte, v decode.Result) string {
		if v.Numeric != nil {
			b = v.Numeric
		} else if v.Format != "" {
			b = v.Text
		}
		return cell(b)
	}
	warning := func(r *kgo.Record) string {
		var all []string
		for i, v := range []decode.Result{d.Decoder.Key(ctx, r), d.Decoder.Value(ctx, r)} {
			if problem := v.Problem(); problem != "" && !r.Attrs.IsControl() {
				all = append(all, []string{"key: ", "value: "}[i]+problem)
			}
		}
		return strings.Join(all, "; ")
	}
	heading := []string{"partition", "offset", "timestamp", "key", "value", "warning"}
	if !slices.ContainsFunc(d.Found.records, func(r *kgo.Record) bool { return warning(r) != "" }) {
		heading = heading[:len(heading)-1]
	}
	rows := csv.NewWriter(w)
	_ = rows.Write(heading) // fails only if the client has disconnected
	for _, r := range d.Found.records {
		if !r.Attrs.IsControl() {
			_ = rows.Write([]string{
				strconv.Itoa(int(r.Partition)), strconv.FormatInt(r.Offset, 10), r.Timestamp.UTC().Format(time.RFC3339Nano),
				text(r.Key, d.Decoder.Key(ctx, r)), text(r.Value, d.Decoder.Value(ctx, r)), cell([]byte(warning(r))),
			}[:len(heading)])
		}
	}
	rows.Flush()
}

// cell formats a CSV cell. Text that a spreadsheet would run as a formula is prefixed with a quote.
func cell(b []byte) string {
	const kept = "\t\r\n\u200e\u200f\u061c" // right-to-left text needs the marks, which reverse nothing
	text := printable.Except(strings.ToValidUTF8(string(b), "\uFFFD"), kept)
	if text != "" && strings.ContainsRune("=+-@\t\r", rune(text[0])) {
		return "'" + text
	}
	return text
}
