package schemas

import (
	"encoding/binary"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func long(n int64) string { return string(binary.AppendVarint(nil, n)) }

func compiled(t testing.TB, text string) *Schema {
	decode, err := avroDecoder(text, nil)
	if strings.HasPrefix(text, "syntax") {
		decode, err = protobufDecoder(t.Context(), text, nil)
	} else if text == "json" {
		decode, err = decodeJSON, nil
	}
	require.NoError(t, err, text)
	return &Schema{decode: decode}
}

const (
	events = `[{"type":"record","name":"Created","fields":[{"name":"id","type":"int"},{"name":"price","type":"int","default":0}]},
		{"type":"record","name":"Deleted","fields":[{"name":"id","type":"int"}]},
		{"type":"record","name":"a.Moved","fields":[{"name":"id","type":"int"},{"name":"to","type":"string"}]}, "null"]`
	price  = `{"type":"fixed","name":"P","size":2,"logicalType":"decimal","precision":4,"scale":2}`
	proto3 = `syntax = "proto3"; import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto";
		import "confluent/type/decimal.proto";
		message M { int32 n = 1; google.protobuf.Any any = 2; google.protobuf.Timestamp at = 3; confluent.type.Decimal d = 4; M m = 5; }`
	withMap = `syntax = "proto3"; message M { map<string, string> m = 1; message A { int32 a = 1; } message B { int32 b = 1; bool c = 2; } }`
)

var exactCases = []struct{ schema, payload, want, warning string }{
	{events, "\x04\x02\x02x", `{"a.Moved":{"id":1,"to":"x"}}`, ""},
	{events, "\x02\x02", `{"Deleted":{"id":1}}`, ""},
	{events, "\x06", `null`, ""},
	{`["int","string"]`, "\x00\x02", `1`, ""},
	{`["int","long"]`, "\x02\x02", `{"long":1}`, ""},
	{`["float","string"]`, "\x00\x00\x00\xc0\x7f", `{"float":"NaN"}`, ""},
	{`"long"`, long(-1 << 63), `-9223372036854775808`, ""},
	{`"bytes"`, "a\x00\x80\xff", `"a\u0000\u0080\u00ff"`, ""},
	{`"string"`, "\x06\u202e", `"\u202e"`, ""},
	{price, "\xff\xfb", `-0.05`, ""},
	{`{"type":"bytes","logicalType":"decimal","precision":9,"scale":2000000000}`, "\x07", `7e-2000000000`, ""},
	{`["null",{"type":"bytes","logicalType":"big-decimal"}]`, "\x02\x06\x02\x7b\x02", `12.3`, ""},
	{`{"type":"long","logicalType":"timestamp-nanos"}`, long(-1), `"1969-12-31T23:59:59.999999999Z"`, ""},
	{`{"type":"fixed","name":"D","size":12,"logicalType":"duration"}`, "\x01\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00", `{"months":1,"days":2,"milliseconds":3}`, ""},
	{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, strings.Repeat("\xab", 16), `"abababab-abab-abab-abab-abababababab"`, ""},
	{`{"type":"array","items":"int"}`, "\x03\x04\x02\x04\x02\x06\x00", `[1,2,3]`, ""},
	{`"int"`, "\x02xy", `1`, "the last 2 of 3 bytes are left over"},
	{`"string"`, "\x02\xff", "\"\uFFFD\"", "not UTF-8"},
	{`{"type":"map","values":"int"}`, "\x04\x02k\x02\x02k\x04\x00", `{"k":1,"k":2}`, "repeats a key"},
	{`{"type":"long","logicalType":"timestamp-millis"}`, long(1<<63 - 1), `9223372036854775807`, "out of range"},
	{`{"type":"int","logicalType":"time-millis"}`, long(-1), `-1`, "out of range"},
	{`{"type":"bytes","logicalType":"decimal","scale":-1}`, "a", `"a"`, "shown as bytes"},
	{"json", "\"\xff\"", "\"\uFFFD\"", "not UTF-8"},
	{proto3, "\x00\x22\x06\x0a\x02\x04\xe2\x18\x02", `{"n":0,"d":{"value":"BOI=","precision":0,"scale":2,"@decimal":12.50}}`, ""},
	{proto3, "\x00\x2a\x02\x48\x01", `{"n":0,"m":{"n":0}}`, "field 9 of M is not shown"},
	{proto3, "\x00\x0a\x01x", `{"n":0}`, "field 1 of M is not shown"},
	{proto3, "\x00\x1a\x02\x48\x01", `{"n":0,"at":"1970-01-01T00:00:00Z"}`, "field 9 of google.protobuf.Timestamp"},
	{proto3, "\x00\x12\x08\x0a\x03x/N\x12\x01a", `{"n":0,"any":{"@type":"x/N","@value":"YQ=="}}`, "Any is shown in base64"},
	{proto3, "\x00\x1a\x06\x10\xff\xff\xff\xff\x07", `{"n":0,"at":{"seconds":"0","nanos":2147483647}}`, "Timestamp is invalid"},
	{`syntax = "proto2"; message M { required int32 a = 1; extensions 5; } extend M { optional bool x = 5; }`, "\x00\x28\x01", `{"[x]":true}`, "M.a is missing"},
	{withMap, "\x04\x00\x00\x08\x01", `{"a":1}`, ""},
	{withMap, "\x04\x00\x04\x08\x01", `{"b":1,"c":false}`, ""},
	{withMap, "\x04\x00\x02\x10\x01", `{"b":0,"c":true}`, ""},
	{withMap, "\x04\x00\x02\x08\x01", `{"b":1,"c":false}`, "count map entries mean A"},
}

func TestExactOrMarked(t *testing.T) {
	for _, c := range exactCases {
		d, err := compiled(t, c.schema).Decode([]byte(c.payload))
		require.NoError(t, err, c.want)
		assert.Equal(t, c.want, string(d.JSON))
		assert.Equal(t, c.warning == "", d.Warning == "", "%s: %s", c.want, d.Warning)
		assert.Contains(t, d.Warning, c.warning)
	}
	d, err := compiled(t, `{"type":"int","logicalType":"date"}`).Decode([]byte{2})
	require.NoError(t, err)
	assert.Equal(t, Decoded{JSON: []byte(`"1970-01-02"`), Numeric: []byte("1")}, d)
}

func TestHostileLengthsAreBounded(t *testing.T) {
	doubling := `{"type":"record","name":"R","fields":[]}`
	for i := range 60 {
		inner := "R" + strings.Repeat("x", i)
		doubling = `{"type":"record","name":"` + inner + `x","fields":[{"name":"a","type":` + doubling + `},{"name":"b","type":"` + inner + `"}]}`
	}
	for _, c := range []struct{ schema, payload, want string }{
		{doubling, "", "larger than 1 MiB"},
		{`{"type":"record","name":"R","fields":[{"name":"r","type":"R"}]}`, "", "nested more than"},
		{`{"type":"array","items":"null"}`, long(-1<<63) + "\x00", "larger than 1 MiB"},
		{`{"type":"map","values":"null"}`, long(1 << 62), "ends too early"},
		{`"string"`, long(1 << 62), "0 bytes remain"},
		{`"string"`, long(-1), "length -1"},
		{`{"type":"fixed","name":"F","size":2147483647}`, "x", "1 bytes remain"},
		{`"long"`, strings.Repeat("\xff", 11), "more than 64 bits"},
		{`"int"`, long(1 << 31), "an int has the value"},
		{`"boolean"`, "\x02", "a boolean has the value 2"},
		{events, long(4), "no index 4"},
		{proto3, long(1 << 40), "invalid message indexes"},
		{proto3, "\x00\x2a\xff\xff\xff\xff\x07", "invalid wire-format"},
	} {
		_, err := compiled(t, c.schema).Decode([]byte(c.payload))
		assert.ErrorContains(t, err, c.want)
	}
}

func TestContexts(t *testing.T) {
	user := object{"schema": `"T"`, "references": refTo("T", "t")} // as older registries respond: no subject
	served := map[string]any{
		"/schemas/ids/1?subject=orders-value":          user,
		"/schemas/ids/1/versions?subject=orders-value": []object{{"subject": ":.a:orders-value", "version": 1}},
		"/subjects/:.a:t/versions/2?deleted=true":      object{"schema": `{"type":"enum","name":"T","symbols":["IN_A"]}`},
		"/subjects/t/versions/2?deleted=true":          object{"schema": `{"type":"enum","name":"T","symbols":["IN_DEFAULT"]}`},
		"/schemas/ids/1":                               object{"schema": `"int"`, "subject": "com.Record"},
		"/contexts":                                    []string{".", ".a"},
		"/schemas/ids/1?subject=%3A.a%3A":              user,
		"/schemas/ids/2":                               object{"schema": `"int"`, "subject": "com.Other"},
		"/schemas/ids/3":                               object{"schema": `"int"`, "ruleSet": object{"domainRules": []object{{"kind": "TRANSFORM", "type": "ENCRYPT", "mode": "WRITEREAD"}}}},
	}
	r, _ := standIn(t, func(w http.ResponseWriter, req *http.Request) {
		body, ok := served[req.URL.RequestURI()]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
		}
		_ = json.NewEncoder(w).Encode(body)
	})
	for ref, want := range map[Ref][2]string{
		{ID: 1, Subject: "orders-value"}: {`"IN_A"`, ""},
		{ID: 1, Subject: "other-value"}:  {"0", `ID 1 names another schema in the context ".a": name the context in the registry's URL`},
		{ID: 2, Subject: "other-value"}:  {"0", ""},
		{ID: 3}:                          {"0", "consumers apply the schema's ENCRYPT rule, and the console does not"},
	} {
		s, err := r.Schema(t.Context(), ref)
		require.NoError(t, err)
		d, err := s.Decode([]byte{0})
		require.NoError(t, err)
		assert.Equal(t, want, [2]string{string(d.JSON), d.Warning})
	}
}

func FuzzDecode(f *testing.F) {
	var all []*Schema
	for i, c := range exactCases {
		all = append(all, compiled(f, c.schema))
		f.Add(uint8(i), c.schema, []byte(c.payload))
	}
	f.Fuzz(func(t *testing.T, i uint8, avroSchema string, payload []byte) {
		schemas := []*Schema{all[int(i)%len(all)]}
		if decode, err := avroDecoder(avroSchema, nil); err == nil {
			schemas = append(schemas, &Schema{decode: decode})
		}
		for _, s := range schemas {
			if d, err := s.Decode(payload); err == nil {
				require.True(t, json.Valid(d.JSON) && json.Valid(d.Numeric), "%s", d.JSON)
			}
		}
	})
}
