package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// avroType is what decoding needs of an Avro schema. Registries serve schemas that Avro's libraries
// refuse, so defaults, aliases and the spelling of names are not checked: none affects the
// encoding.
type avroType struct {
	kind    string      // a primitive's name, record, enum, fixed, array, map or union
	name    string      // the full name of a named type, else the kind
	logical string      // "" if it is unknown or does not fit the kind, as the specification says
	size    int64       // of a fixed
	scale   int64       // of a decimal; -1 if the schema's is invalid
	names   []string    // fields or symbols
	types   []*avroType // fields, branches, or the one type of the elements
	// Of a union: two branches have the same form in JSON; a branch is shown as a string.
	ambiguous, hasString bool
}

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

// avroNames are the named types of a schema and its references.
type avroNames map[string]*avroType

func (n avroNames) parseText(text string) (*avroType, error) {
	var schema any
	if err := json.Unmarshal([]byte(text), &schema); err != nil {
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	return n.parse(schema, "")
}

func (n avroNames) parse(schema any, namespace string) (*avroType, error) {
	switch schema := schema.(type) {
	case string:
		return n.lookUp(schema, namespace)
	case []any:
		return n.parseUnion(schema, namespace)
	case map[string]any:
		return n.parseObject(schema, namespace)
	}
	return nil, errors.New("a type is missing, or is not a name, an object or a union")
}

func (n avroNames) lookUp(name, namespace string) (*avroType, error) {
	if slices.Contains(avroPrimitives, name) {
		return &avroType{kind: name, name: name}, nil
	}
	for _, full := range []string{fullName(name, namespace), name} {
		if t := n[full]; t != nil {
			return t, nil
		}
	}
	return nil, fmt.Errorf("the type %.80q is not defined", name)
}

func fullName(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func (n avroNames) parseUnion(branches []any, namespace string) (*avroType, error) {
	t, seen := &avroType{kind: "union", name: "union"}, 0
	for _, schema := range branches {
		branch, err := n.parse(schema, namespace)
		if err != nil {
			return nil, err
		}
		t.types, t.ambiguous = append(t.types, branch), t.ambiguous || seen&branch.forms() != 0
		seen |= branch.forms()
	}
	t.hasString = seen&jsonString != 0
	return t, nil
}

// The forms of a JSON value.
const (
	jsonNull = 1 << iota
	jsonBoolean
	jsonNumber
	jsonString
	jsonArray
	jsonObject
)

var avroForms = map[string]int{
	"null": jsonNull, "boolean": jsonBoolean, "int": jsonNumber, "long": jsonNumber, "float": jsonNumber, "double": jsonNumber,
	"bytes": jsonString, "string": jsonString, "enum": jsonString, "fixed": jsonString,
	"array": jsonArray, "map": jsonObject, "record": jsonObject, "union": -1,
}

func (t *avroType) forms() int {
	switch t.logical {
	case "", "uuid":
		return avroForms[t.kind]
	case "duration":
		return jsonObject
	}
	return jsonNumber | jsonString // times have both forms, and an invalid decimal is shown as bytes
}

func (n avroNames) parseObject(schema map[string]any, namespace string) (t *avroType, err error) {
	switch kind, _ := schema["type"].(string); {
	case kind == "record" || kind == "error" || kind == "enum" || kind == "fixed":
		return n.parseNamed(schema, strings.Replace(kind, "error", "record", 1), namespace)
	case kind == "array" || kind == "map":
		element, err := n.parse(schema[map[string]string{"array": "items", "map": "values"}[kind]], namespace)
		return &avroType{kind: kind, name: kind, types: []*avroType{element}}, err
	case slices.Contains(avroPrimitives, kind):
		t = &avroType{kind: kind, name: kind}
		t.setLogical(schema)
		return t, nil
	}
	return n.parse(schema["type"], namespace)
}

func (n avroNames) parseNamed(schema map[string]any, kind, namespace string) (*avroType, error) {
	name, _ := schema["name"].(string)
	if name == "" {
		return nil, fmt.Errorf("a type of the kind %s has no name", kind)
	}
	if own, ok := schema["namespace"].(string); ok {
		namespace = own
	}
	t := &avroType{kind: kind, name: fullName(name, namespace)}
	namespace = t.name[:max(0, strings.LastIndexByte(t.name, '.'))]
	n[t.name] = t // before its fields, which may refer to it
	if kind == "fixed" {
		t.size = avroCount(schema["size"])
		if t.size < 0 {
			return nil, fmt.Errorf("the fixed %.80q has no valid size", t.name)
		}
		t.setLogical(schema)
		return t, nil
	}
	attribute := map[string]string{"enum": "symbols", "record": "fields"}[kind]
	list, ok := schema[attribute].([]any)
	if !ok {
		return nil, fmt.Errorf("the %s %.80q has no %s", kind, t.name, attribute)
	}
	for _, item := range list {
		if field, ok := item.(map[string]any); ok && kind == "record" {
			fieldType, err := n.parse(field["type"], namespace)
			if err != nil {
				return nil, err
			}
			t.types, item = append(t.types, fieldType), field["name"]
		} else if kind == "record" {
			item = nil
		}
		name, ok := item.(string)
		if !ok {
			return nil, fmt.Errorf("one of the %s of %.80q has no name", attribute, t.name)
		}
		t.names = append(t.names, name)
	}
	return t, nil
}

// avroCount is an attribute as a number from 0 to 2^31-1, or -1. Some generators quote numbers.
func avroCount(attribute any) int64 {
	f, ok := attribute.(float64)
	if text, quoted := attribute.(string); quoted {
		n, err := strconv.Atoi(text)
		f, ok = float64(n), err == nil
	}
	if !ok || f < 0 || f > math.MaxInt32 || f != math.Trunc(f) {
		return -1
	}
	return int64(f)
}

func (t *avroType) setLogical(schema map[string]any) {
	logical, _ := schema["logicalType"].(string)
	switch {
	case logical == "decimal" && (t.kind == "bytes" || t.kind == "fixed"):
		if scale, given := schema["scale"]; given {
			t.scale = avroCount(scale)
		}
	case logical == "big-decimal" && t.kind == "bytes":
	case logical == "uuid" && t.size == 16, logical == "duration" && t.size == 12:
	case avroTimes[logical].kind == t.kind:
	default:
		return
	}
	t.logical = logical
}
