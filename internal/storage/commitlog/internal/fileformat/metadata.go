package fileformat

import (
	"encoding/base64"
	"errors"
	"fmt"
	"sort"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/base/topicref"
)

// Meta is the content of meta.properties. commitlog.Meta has the same fields.
type Meta struct {
	Version     int
	BrokerID    int32
	HasBrokerID bool
	ClusterID   string
	Extra       map[string]string // unknown keys
}

// Encode returns the file's content, with a date comment as Java writes it.
func (m Meta) Encode(now time.Time) []byte {
	out := []byte("#\n#" + now.UTC().Format("Mon Jan 02 15:04:05 UTC 2006") + "\n")
	if m.HasBrokerID {
		out = fmt.Appendf(out, "broker.id=%d\n", m.BrokerID)
	}
	out = fmt.Appendf(out, "version=%d\n", m.Version)
	if m.ClusterID != "" {
		out = fmt.Appendf(out, "cluster.id=%s\n", m.ClusterID)
	}
	keys := make([]string, 0, len(m.Extra))
	for k := range m.Extra {
		keys = append(keys, k)
	}
	sort.Strings(keys)
	for _, k := range keys {
		out = fmt.Appendf(out, "%s=%s\n", k, m.Extra[k])
	}
	return out
}

// ParseMeta parses meta.properties.
func ParseMeta(data []byte) (Meta, error) {
	m := Meta{}
	for line := range strings.SplitSeq(string(data), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		key, value, found := strings.Cut(line, "=")
		if !found || strings.Contains(line, "\x00") {
			continue // the line is damaged, and must not be kept when the file is rewritten
		}
		key, value = strings.TrimSpace(key), strings.TrimSpace(unescapeProperty(value))
		switch key {
		case "version":
			v, err := strconv.Atoi(value)
			if err != nil {
				return m, fmt.Errorf("version %q is not a number", value)
			}
			m.Version = v
		case "broker.id":
			id, err := strconv.ParseInt(value, 10, 32)
			if err != nil {
				return m, fmt.Errorf("broker.id %q is not a number", value)
			}
			m.BrokerID, m.HasBrokerID = int32(id), true
		case "cluster.id":
			m.ClusterID = value
		default:
			if m.Extra == nil {
				m.Extra = map[string]string{}
			}
			m.Extra[key] = value
		}
	}
	return m, nil
}

// unescapeProperty removes the backslashes that Java's Properties.store puts before characters such
// as ':' and '='.
func unescapeProperty(s string) string { return strings.ReplaceAll(s, `\`, "") }

// EncodePartitionMetadata returns the content of partition.metadata for a topic id.
func EncodePartitionMetadata(id [16]byte) []byte {
	return []byte("version: 0\ntopic_id: " + topicref.TopicID(id).String())
}

// ParsePartitionMetadata reads partition.metadata.
func ParsePartitionMetadata(data []byte) ([16]byte, error) {
	var id [16]byte
	seen := false
	for i, line := range strings.Split(strings.TrimRight(string(data), "\n"), "\n") {
		key, value, found := strings.Cut(line, ":")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		switch {
		case !found:
			return id, fmt.Errorf("line %d is not a key: value pair", i+1)
		case key == "version":
			if value != "0" {
				return id, fmt.Errorf("unknown version %q", value)
			}
		case key == "topic_id":
			parsed, err := parseTopicID(value)
			if err != nil {
				return id, err
			}
			if parsed == [16]byte{} {
				return id, errors.New("topic id is zero")
			}
			id, seen = parsed, true
		}
	}
	if !seen {
		return id, errors.New("no topic_id")
	}
	return id, nil
}

// parseTopicID reads what [topicref.TopicID.String] returns.
func parseTopicID(s string) ([16]byte, error) {
	var id [16]byte
	b, err := base64.RawURLEncoding.DecodeString(s)
	if err != nil || len(b) != len(id) {
		return id, fmt.Errorf("topic id %q is not 16 bytes in base64", s)
	}
	copy(id[:], b)
	return id, nil
}
