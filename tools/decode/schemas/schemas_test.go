package schemas

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
)

type object = map[string]any

func refTo(name, subject string) []object {
	return []object{{"name": name, "subject": subject, "version": 2}}
}

// responses follow the registry's API documentation.
var responses = map[string]object{
	"/schemas/ids/1": {"references": refTo("shop.Customer", "shop/customer"), "schema": `{"type":"record","name":"Order","namespace":"shop","fields":[
		{"name":"id","type":"long"},{"name":"by","type":"Customer"},{"name":"note","type":["null","string"]},{"name":"items","type":{"type":"array","items":"int"}}]}`},
	"/subjects/shop%2Fcustomer/versions/2": {"references": refTo("shop.Tier", "tier"), "schema": `{"type":"record","name":"shop.Customer","fields":[{"name":"tier","type":"Tier"}]}`},
	"/subjects/tier/versions/2":            {"schema": `{"type":"enum","name":"shop.Tier","symbols":["BASIC","GOLD"]}`},
	"/schemas/ids/2": {"schemaType": "PROTOBUF", "references": refTo("money.proto", "money"), "schema": `syntax = "proto3";
		import "money.proto"; import "google/protobuf/timestamp.proto"; import "confluent/meta.proto"; import "confluent/type/decimal.proto";
		import "google/type/date.proto"; import "google/type/timeofday.proto";
		message First { string user_name = 1 [(confluent.field_meta) = {doc: "x"}]; int32 n = 2; }
		message Second { map<string, string> labels = 1; message Inner { Money price = 1; google.protobuf.Timestamp at = 2; } }`},
	"/subjects/money/versions/2": {"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; message Money { int32 cents = 1; }`},
	"/schemas/ids/3":             {"schemaType": "JSON", "schema": `{"$ref":"other.json"}`},
	"/schemas/ids/4":             {"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; import "decode.go"; message M {}`},
	"/schemas/ids/5":             {"schema": `"string"`, "references": refTo("x", "missing")},
	"/schemas/ids/6":             {"schemaType": "XML", "schema": "<a/>"},
	"/schemas/ids/7":             {"schema": strings.Repeat(" ", maxSchemaBytes)},
	"/schemas/ids/8":             {"schema": `{"type":"array","items":"null"}`},
	"/schemas/ids/9":             {"schema": `{"type":"record","name":"Loop","fields":[{"name":"next","type":["null","Loop"]}]}`},
	"/schemas/ids/10":            {"schema": `"int"`, "references": refTo("x", "cycle")},
	"/subjects/cycle/versions/2": {"schema": `"long"`, "references": refTo("x", "cycle")},
	"/schemas/ids/11":            {"schema": `"bytes"`},
	"/schemas/ids/12":            {"schema": `"int"`, "references": refTo("x", "..")},
	"/schemas/ids/14": {"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; message M { repeated TagsEntry tags = 1;
		message TagsEntry { option map_entry = true; string key = 1; string value = 2; } message Inner { bool ok = 1; } }`},
	"/schemas/ids/13": {},
	"/schemas/ids/15": {"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; import "google/protobuf/any.proto"; message M { google.protobuf.Any any = 1; }`},
}

func standIn(t *testing.T, handler http.HandlerFunc) (*Registry, *atomic.Int32) {
	var requests atomic.Int32
	server := httptest.NewServer(http.StripPrefix("/base", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		handler(w, r)
	})))
	r := New(Config{URL: server.URL + "/base/", User: "reader", Password: "secret"})
	r.now = func() time.Time { return time.Unix(0, 0) }
	r.timeout = time.Minute
	t.Cleanup(server.Close)
	t.Cleanup(r.Close)
	return r, &requests
}

func documented(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	body, found := responses[r.URL.EscapedPath()]
	if user, password, _ := r.BasicAuth(); user != "reader" || password != "secret" {
		w.WriteHeader(http.StatusUnauthorized)
		body = object{"error_code": 401, "message": "Unauthorized"}
	} else if !found {
		w.WriteHeader(http.StatusNotFound)
		body = object{"error_code": 40403, "message": "Schema not found"}
	}
	_ = json.NewEncoder(w).Encode(body)
}

func decoded(ctx context.Context, r *Registry, id uint32, payload string) (string, error) {
	s, err := r.Schema(ctx, Ref{ID: id})
	if err != nil {
		return "", err
	}
	d, err := s.Decode([]byte(payload))
	return string(d.JSON), err
}

func TestDecode(t *testing.T) {
	r, _ := standIn(t, documented)
	for _, c := range []struct {
		id            uint32
		payload, want string
	}{
		{1, "\x54\x02\x02\x04hi\x04\x02\x01\x00", `{"id":42,"by":{"tier":"GOLD"},"note":"hi","items":[1,-1]}`},
		{1, "\x01\x00\x00\x00", `{"id":-1,"by":{"tier":"BASIC"},"note":null,"items":[]}`},
		{2, "\x00\x0a\x02hi", `{"user_name":"hi","n":0}`},
		{2, "\x02\x02\x0a\x06\x0a\x01a\x12\x01b", `{"labels":{"a":"b"}}`},
		{2, "\x04\x02\x00\x0a\x02\x08\x63\x12\x02\x08\x3c", `{"price":{"cents":99},"at":"1970-01-01T00:01:00Z"}`},
		{3, `{ "big": 9007199254740993 }`, `{"big":9007199254740993}`},
		{14, "\x00\x0a\x06\x0a\x01a\x12\x01b", `{"tags":{"a":"b"}}`},
		{14, "\x04\x00\x02\x08\x01", `{"ok":true}`},
		{10, "\x02", "1"},
		{11, "raw", `"raw"`},
	} {
		got, err := decoded(t.Context(), r, c.id, c.payload)
		require.NoError(t, err, c.want)
		assert.Equal(t, c.want, got)
	}
}

func TestBadSchemasAndPayloadsNameTheCause(t *testing.T) {
	r, _ := standIn(t, documented)
	for _, c := range []struct {
		id            uint32
		payload, want string
	}{
		{1, "\x54", "does not match schema 1 (Avro)"},
		{2, "", "invalid message indexes"},
		{2, "\x02\x08", "name no message"},
		{2, "\x02\x01", "name no message"},
		{2, "\x00\x0a\x7f", "does not match schema 2 (Protobuf)"},
		{3, "{", "does not match schema 3 (JSON Schema)"},
		{3, strings.Repeat("1", maxPayloadBytes+1), "2 MiB"},
		{4, "", `"decode.go" is not among the schema's references`},
		{5, "", `subject "missing", version 2: not found`},
		{6, "", `"XML" is not supported`},
		{7, "", "larger than 4 MiB"},
		{8, string(binary.AppendVarint(nil, 1<<40)) + "\x00", "larger than 1 MiB"},
		{9, strings.Repeat("\x02", 100_000) + "\x00", "nested more than 1000 deep"},
		{12, "", "no valid subject"},
		{13, "", "contains no schema"},
		{99, "", "schema 99: not found"},
	} {
		_, err := decoded(t.Context(), r, c.id, c.payload)
		assert.ErrorContains(t, err, c.want, "schema %d", c.id)
	}
	r.cfg.Password = "wrong"
	_, err := r.Schema(t.Context(), Ref{ID: 11})
	assert.EqualError(t, err, "schema 11: the schema registry responded with HTTP 401 Unauthorized")
}

func TestNestedAnyValuesAreLimited(t *testing.T) {
	field := func(number protowire.Number, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
	}
	nested := func(levels, padding int) string {
		message := field(15, make([]byte, padding))
		for range levels {
			message = field(1, append(field(1, []byte("x/M")), field(2, message)...))
		}
		return "\x00" + string(message)
	}
	r, _ := standIn(t, documented)
	text, err := decoded(t.Context(), r, 15, nested(2, 0))
	require.NoError(t, err)
	assert.JSONEq(t, `{"any":{"@type":"x/M","any":{"@type":"x/M"}}}`, text)
	_, err = decoded(t.Context(), r, 15, nested(300, 1<<20))
	assert.ErrorContains(t, err, "too many Any values")
}

func TestSchemasAreCachedAndFailuresExpire(t *testing.T) {
	r, requests := standIn(t, documented)
	lookUp := func() {
		_, err := r.Schema(t.Context(), Ref{ID: 1})
		require.NoError(t, err)
		_, err = r.Schema(t.Context(), Ref{ID: 99})
		require.ErrorIs(t, err, ErrNotFound)
	}
	lookUp()
	lookUp()
	assert.EqualValues(t, 5, requests.Load(), "the schema, its subject, its two references, and the missing one")
	r.now = func() time.Time { return time.Unix(0, 0).Add(retryAfter) }
	lookUp()
	assert.EqualValues(t, 6, requests.Load())
}

func TestRedirectsAreNotFollowed(t *testing.T) {
	other, reached := standIn(t, documented)
	r, _ := standIn(t, func(w http.ResponseWriter, req *http.Request) {
		http.Redirect(w, req, other.cfg.URL+req.URL.Path, http.StatusTemporaryRedirect)
	})
	_, err := r.Schema(t.Context(), Ref{ID: 1})
	assert.ErrorContains(t, err, "redirect (HTTP 307)")
	assert.Zero(t, reached.Load())
}

func TestEndlessReferencesAreRefused(t *testing.T) {
	var n atomic.Int32
	r, requests := standIn(t, func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(object{"schema": `"int"`, "references": refTo(fmt.Sprint("x", n.Add(1)), "s")})
	})
	_, err := r.Schema(t.Context(), Ref{ID: 1})
	assert.ErrorContains(t, err, "more than 100 references")
	assert.EqualValues(t, maxReferences+2, requests.Load())
}

func TestAnOutageCostsOneRequest(t *testing.T) {
	r, requests := standIn(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	for id := range uint32(5) {
		_, err := r.Schema(t.Context(), Ref{ID: id + 1})
		assert.ErrorContains(t, err, "unreachable")
	}
	assert.EqualValues(t, 1, requests.Load())
}
