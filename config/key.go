package config

import (
	"fmt"
	"strconv"
	"strings"

	"barnabas/config/textfile"
)

// Type is the type of a key's value, as Kafka's DescribeConfigs responses name it.
type Type int8

const (
	Boolean Type = iota + 1
	String
	Int
	Short
	Long
	Double
	List
	Class
	Password
)

var typeNames = [...]string{Boolean: "BOOLEAN", String: "STRING", Int: "INT", Short: "SHORT", Long: "LONG",
	Double: "DOUBLE", List: "LIST", Class: "CLASS", Password: "PASSWORD"}

func (t Type) String() string { return typeNames[t] }

// Importance is how likely a user is to need a key.
type Importance int8

const (
	Low Importance = iota
	Medium
	High
)

func (i Importance) String() string { return [...]string{"low", "medium", "high"}[i] }

// UpdateMode tells whether a broker key may change while the broker runs (KIP-226).
type UpdateMode int8

const (
	// ReadOnly keys change by a restart only.
	ReadOnly UpdateMode = iota
	// PerBroker keys may be changed for one broker.
	PerBroker
	// ClusterWide keys may be changed for one broker or as a default of all.
	ClusterWide
)

func (m UpdateMode) String() string { return [...]string{"read-only", "per-broker", "cluster-wide"}[m] }

// Key describes one config: its name, type, default and valid values. It is a row of a [Table].
type Key struct {
	Name       string
	Type       Type
	Default    *string // nil: no default (null)
	Valid      Validator
	Importance Importance
	Update     UpdateMode
	// Synonyms lists the broker keys that give a topic key its default. The first one that is set
	// wins.
	Synonyms []Synonym
	Internal bool // not shown to users by Kafka's documentation
	Retired  bool // removed in Kafka 3.9; accepted because 2.8 has it
	// Acted is true if Barnabas implements the key. Other keys are accepted without effect, and
	// logged if they are set.
	Acted bool
	Doc   string
}

// Synonym is a broker key from which a topic key takes its default. The broker key's value is
// multiplied by Factor to get the topic key's unit. A Factor of 0 means no conversion.
type Synonym struct {
	Name   string
	Factor int64
}

// InvalidError says why a value is refused. Its text is the one that Kafka's ConfigException has.
type InvalidError struct {
	Name, Value, Reason string
}

func (e *InvalidError) Error() string {
	value := e.Value
	if HasURLCredentials(value) {
		value = "[hidden]"
	}
	return fmt.Sprintf("Invalid value %s for configuration %s: %s", textfile.Excerpt(value), textfile.Excerpt(e.Name), textfile.Screenful(e.Reason))
}

// ContradictionError reports configs that are valid individually but not together. Its text is
// Kafka's.
type ContradictionError struct{ Reason string }

func (e *ContradictionError) Error() string { return "requirement failed: " + e.Reason }

// Check tells whether value is legal for the key: first its type, then its valid range. The error
// is an [*InvalidError].
func (k *Key) Check(value string) error {
	shown, reason := k.check(value)
	if reason == "" {
		return nil
	}
	if k.Type == Password {
		shown = "[hidden]"
	}
	return &InvalidError{Name: k.Name, Value: shown, Reason: reason}
}

func (k *Key) check(value string) (shown, reason string) {
	value = Trim(value)
	v := Value{name: k.Name}
	switch k.Type {
	case Boolean:
		if !strings.EqualFold(value, "true") && !strings.EqualFold(value, "false") {
			return value, "Expected value to be either true or false"
		}
	case Int, Short, Long:
		bits := map[Type]int{Short: 16, Int: 32, Long: 64}[k.Type]
		n, err := strconv.ParseInt(value, 10, bits)
		if err != nil {
			return value, "Not a number of type " + k.Type.String()
		}
		v.number, value = float64(n), strconv.FormatInt(n, 10)
	case Double:
		f, err := ParseDouble(value)
		if err != nil {
			return value, "Not a number of type DOUBLE"
		}
		v.number, value = f, FormatDouble(f)
	case List:
		v.items = SplitList(value)
		value = "[" + strings.Join(v.items, ", ") + "]"
	}
	v.text, shown = value, value
	v.quotedInError = &shown
	if k.Valid != nil {
		reason = k.Valid(v)
	}
	return shown, reason
}

// Trim removes ASCII white space around a value before validation. Other Unicode spaces stay,
// because Java does not trim them either. Values are stored unchanged, so if Barnabas accepted a
// value with such a space, Apache Kafka's brokers would fail to start on it.
func Trim(value string) string { return strings.Trim(value, " \t\n\v\f\r") }

// SplitList splits a LIST value at commas and trims the items; an empty value is an empty list.
func SplitList(value string) []string {
	if Trim(value) == "" {
		return nil
	}
	items := strings.Split(value, ",")
	for i := range items {
		items[i] = Trim(items[i])
	}
	return items
}
