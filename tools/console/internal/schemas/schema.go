package schemas

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
)

const (
	headerBytes     = 5 // a zero byte and the schema ID
	maxPayloadBytes = 2 << 20
)

// Schema is a compiled schema. It is safe for concurrent use.
type Schema struct {
	ID     uint32
	Type   string // Avro, Protobuf or JSON Schema
	Text   string
	decode decoder
}

// decoder turns a payload into JSON.
type decoder func(payload []byte) ([]byte, error)

// ID returns the schema ID of a key or value, if it starts as the registry's wire format does.
func ID(data []byte) (uint32, bool) {
	if len(data) < headerBytes || data[0] != 0 {
		return 0, false
	}
	id := binary.BigEndian.Uint32(data[1:])
	return id, int32(id) > 0
}

// Decode returns compact JSON for a key or value in the wire format.
func (s *Schema) Decode(data []byte) ([]byte, error) {
	if len(data) < headerBytes || len(data) > maxPayloadBytes {
		return nil, fmt.Errorf("only %d bytes to %d MiB are decoded", headerBytes, maxPayloadBytes>>20)
	}
	text, err := s.decode(data[headerBytes:])
	if err != nil {
		return nil, fmt.Errorf("does not match schema %d (%s): %.300s", s.ID, s.Type, err)
	}
	return text, nil
}

func decodeJSON(payload []byte) ([]byte, error) {
	var out bytes.Buffer
	err := json.Compact(&out, payload)
	return out.Bytes(), err
}
