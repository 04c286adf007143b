package dumplog

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"barnabas/internal/base/topicref"
	"barnabas/tools/kafka/options"
)

// parsed is a record's decoded key and value; nil is not printed.
type parsed struct{ key, value *string }

// parser returns the decoder that the arguments select, or nil if contents are not printed.
func (d *dumper) parser(set *options.Set) (func(logRecord) (parsed, error), error) {
	switch {
	case set.Has("offsets-decoder"):
		if d.newer {
			return offsetsAsJSON, nil
		}
		return offsetsAsText, nil
	case set.Has("transaction-log-decoder"):
		return transactions, nil
	case set.Has("share-group-state-decoder"):
		return func(r logRecord) (parsed, error) { return internalAsJSON(topicref.ShareState, r), nil }, nil
	case set.Has("cluster-metadata-decoder"), set.Has("remote-log-metadata-decoder"):
		return nil, fmt.Errorf("records of KRaft's metadata log and of tiered storage are not supported")
	}
	key, err := bytesDecoder(set, "key-decoder-class")
	if err != nil {
		return nil, err
	}
	value, err := bytesDecoder(set, "value-decoder-class")
	if err != nil {
		return nil, err
	}
	if !set.Has("print-data-log") && !set.Has("key-decoder-class") && !set.Has("value-decoder-class") {
		return nil, nil
	}
	return func(r logRecord) (p parsed, err error) {
		if r.Key != nil {
			if p.key, err = key(r.Key); err != nil {
				return p, err
			}
		}
		if r.Value != nil {
			p.value, err = value(r.Value)
		}
		return p, err
	}, nil
}

// internalAsJSON decodes the record types that are newer than ZooKeeper mode, in Kafka 4's layout.
func internalAsJSON(topic string, r logRecord) parsed {
	leading := func(b []byte) int16 { return int16(binary.BigEndian.Uint16(b)) }
	if _, err := internalTypeOf(topic, r.Key); err != nil && len(r.Key) >= 2 {
		return parsed{key: new(fmt.Sprintf("Unknown record type %d at offset %d, skipping.", leading(r.Key), r.Offset))}
	}
	key, err := DecodeInternalKey(topic, r.Key)
	value := InternalRecord{JSON: deleted}
	if err == nil && r.Value != nil {
		if value, err = DecodeInternalValue(topic, r.Key, r.Value); err == nil {
			_, fields, _ := strings.Cut(value.JSON, ",") // the first field is the version
			value.JSON = versioned("version", leading(r.Value), "{"+fields)
		}
	}
	if err != nil {
		return parsed{key: new(fmt.Sprintf("Error at offset %d, skipping. %s", r.Offset, err))}
	}
	return parsed{new(versioned("type", leading(r.Key), key.JSON)), &value.JSON}
}

// bytesDecoder returns the decoder for a Java class name.
func bytesDecoder(set *options.Set, option string) (func([]byte) (*string, error), error) {
	class, err := set.Value(option)
	if err != nil {
		return nil, err
	}
	class = strings.TrimPrefix(strings.TrimPrefix(class, "kafka.serializer."), "org.apache.kafka.tools.api.")
	switch class {
	case "", "StringDecoder":
		return func(p []byte) (*string, error) { return text(javaString(p)) }, nil
	case "LongDecoder":
		return func(p []byte) (*string, error) {
			if len(p) < 8 {
				return nil, &exception{"java.nio.BufferUnderflowException", fmt.Sprintf("cannot decode %d bytes as a long", len(p))}
			}
			return text(strconv.FormatInt(int64(binary.BigEndian.Uint64(p)), 10))
		}, nil
	case "IntegerDecoder":
		return func(p []byte) (*string, error) {
			if len(p) < 4 {
				return nil, &exception{"java.nio.BufferUnderflowException", fmt.Sprintf("cannot decode %d bytes as an integer", len(p))}
			}
			return text(strconv.FormatInt(int64(int32(binary.BigEndian.Uint32(p))), 10))
		}, nil
	}
	return nil, fmt.Errorf("--%s %s: Java classes cannot be loaded; omit the option to print strings", option, class)
}

func text(s string) (*string, error) { return &s, nil }
