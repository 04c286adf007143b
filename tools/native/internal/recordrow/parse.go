package recordrow

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"barnabas/config/textfile"
	"barnabas/tools/input/spelling"
)

var (
	headerFields = []string{"key", "key_base64", "value", "value_base64"}
	rowFields    = append([]string{"topic", "partition", "offset", "timestamp", "timestamp_type", "headers"}, headerFields...)
)

// latestTimestamp is in the year 2262. The client computes in nanoseconds, which overflow after it.
const latestTimestamp = math.MaxInt64 / 1_000_000

// Parse reads a line, and refuses whatever encoding/json would drop or replace. A row has to
// have a value field, if only null, so that a forgotten field does not become a tombstone.
func Parse(line []byte) (*Row, error) {
	if err := textfile.CheckDepth(line); err != nil {
		return nil, err
	}
	if !json.Valid(line) {
		return nil, fmt.Errorf("expected one JSON object a line: %w", json.Unmarshal(line, new(struct{})))
	}
	text := textfile.JSON(bytes.TrimSpace(line))
	if err := text.CheckUnicode(); err != nil {
		return nil, fmt.Errorf("%w; save the input as UTF-8, or give bytes in key_base64 and value_base64", err)
	}
	fields, err := knownFields(text, rowFields)
	if err != nil {
		return nil, err
	}
	if headers := fields["headers"]; headers != nil {
		i := 0
		for header := range headers.Items() {
			if i == textfile.MaxHeaders {
				return nil, fmt.Errorf("the row has more than %d headers, which is the limit for one record", textfile.MaxHeaders)
			}
			if err := checkHeader(header); err != nil {
				return nil, fmt.Errorf("header %d: %w", i, err)
			}
			i++
		}
	}
	out := &Row{Timestamp: -1, Partition: -1}
	switch err := json.Unmarshal(line, out); {
	case err != nil:
		return nil, err
	case out.ValBytes == nil && fields["value"] == nil:
		return nil, errors.New("the row has neither value nor value_base64; a tombstone has \"value\":null")
	case out.Timestamp < -1 || out.Timestamp > latestTimestamp:
		return nil, fmt.Errorf("timestamp %d is not milliseconds between 1970 and 2262, or -1 for none", out.Timestamp)
	}
	return out, nil
}

func checkHeader(header textfile.JSON) error {
	fields, err := knownFields(header, headerFields)
	if err == nil && fields["key"] == nil && fields["key_base64"] == nil {
		return errors.New("the key is missing")
	}
	return err
}

// knownFields returns an object's fields by their names in lower case, as encoding/json matches
// them. It refuses unknown and repeated ones.
func knownFields(object textfile.JSON, known []string) (map[string]textfile.JSON, error) {
	if !object.IsObject() {
		return nil, errors.New(`expected an object such as {"key":"k","value":"v"}`)
	}
	fields := map[string]textfile.JSON{}
	for written, value := range object.Fields() {
		name := strings.ToLower(written)
		if !slices.Contains(known, name) {
			hint := "the fields are " + strings.Join(known, ", ")
			if like := spelling.Closest(fmt.Sprintf("%.40s", name), known); like != nil {
				hint = fmt.Sprintf("did you mean %q?", like[0])
			}
			return nil, fmt.Errorf("unknown field %.40q; %s", written, hint)
		}
		if fields[name] != nil {
			return nil, fmt.Errorf("field %q is given twice", name)
		}
		fields[name] = value
	}
	return fields, nil
}
