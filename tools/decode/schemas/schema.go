package schemas

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
	"uuid"
)

const (
	idBytes         = 5  // a zero byte and the schema ID
	guidBytes       = 17 // a one and the schema's GUID
	maxPayloadBytes = 2 << 20
)

// Ref names the schema of a key or value.
type Ref struct {
	ID   uint32
	GUID uuid.UUID // if ID is 0
	// Subject is TOPIC-key or TOPIC-value, or "". IDs are unique only within a context, and the
	// registry finds the context by the subject.
	Subject string
}

func (r Ref) String() string {
	if r.ID == 0 {
		return r.GUID.String()
	}
	return strconv.FormatUint(uint64(r.ID), 10)
}

// Split separates the schema's ID or GUID from the payload, if data starts as the registry's wire
// format does.
func Split(data []byte, subject string) (ref Ref, payload []byte, ok bool) {
	switch {
	case len(data) >= idBytes && data[0] == 0:
		id := binary.BigEndian.Uint32(data[1:])
		return Ref{ID: id, Subject: subject}, data[idBytes:], int32(id) > 0
	case len(data) >= guidBytes && data[0] == 1:
		return Ref{GUID: uuid.UUID(data[1:guidBytes])}, data[guidBytes:], true
	}
	return Ref{}, nil, false
}

// Schema is a compiled schema. It is safe for concurrent use.
type Schema struct {
	Ref      Ref
	Type     string // Avro, Protobuf or JSON Schema
	Text     string
	warnings []string // apply to every record
	decode   decoder
}

// Decoded is a payload as compact JSON.
type Decoded struct {
	JSON []byte
	// Numeric is JSON with Avro's dates and times as the numbers that were written. Downloads use
	// it.
	Numeric []byte
	// Warning says how JSON may differ from what the producer wrote. It is "" if JSON is exact.
	Warning string
	// LeftOver is set if the payload goes on after an Avro value.
	LeftOver bool
}

type decoder func(payload []byte) (*output, error)

// Decode decodes what follows the schema's ID.
func (s *Schema) Decode(payload []byte) (Decoded, error) {
	if len(payload) > maxPayloadBytes {
		return Decoded{}, fmt.Errorf("only up to %d MiB are decoded", maxPayloadBytes>>20)
	}
	out, err := s.decode(payload)
	if limit := limitError(""); errors.As(err, &limit) {
		return Decoded{}, err
	} else if err != nil {
		return Decoded{}, fmt.Errorf("does not match schema %s (%s): %.300s", s.Ref, s.Type, err)
	}
	d := Decoded{JSON: EscapeInvisible(out.text), LeftOver: out.leftOver, Warning: strings.Join(append(out.warnings, s.warnings...), "; ")}
	d.Numeric = d.JSON
	if out.numeric != nil {
		d.Numeric = EscapeInvisible(out.numeric)
	}
	return d, nil
}

func decodeJSON(payload []byte) (*output, error) {
	out := newOutput(payload)
	if !utf8.Valid(payload) {
		out.warn(notUTF8)
		payload = bytes.ToValidUTF8(payload, []byte("\uFFFD"))
	}
	return out, out.compact(payload)
}

func (o *output) compact(text []byte) error {
	buffer := bytes.NewBuffer(o.text)
	err := json.Compact(buffer, text)
	o.text = buffer.Bytes()
	return err
}
