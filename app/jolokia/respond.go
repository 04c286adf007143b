package jolokia

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/broker/metrics/mbean"
)

// The release of Jolokia's agent whose responses these are, and that of its protocol.
const (
	agentVersion    = "1.7.1"
	protocolVersion = "7.2"
)

const maxAttributes = 256 // of one read; each is looked up in every bean that matches

// failure is a request's error. Its status is in the response's JSON, and that of HTTP stays 200.
type failure struct {
	status             int
	exception, message string
}

func badRequest(format string, args ...any) *failure {
	return &failure{http.StatusBadRequest, "java.lang.IllegalArgumentException", fmt.Sprintf(format, args...)}
}

func notFound(exception, format string, args ...any) *failure {
	return &failure{http.StatusNotFound, "javax.management." + exception + "NotFoundException", fmt.Sprintf(format, args...)}
}

func (f *failure) response(r *request) object {
	return func(yield func(string, any) bool) {
		_ = (r == nil || yield("request", r)) && yield("error_type", f.exception) &&
			yield("error", f.exception+" : "+f.message) && yield("status", f.status)
	}
}

func (r *request) respond(table *mbean.Table, now time.Time) object {
	value, f := r.value(table)
	if f != nil {
		return f.response(r)
	}
	if depth, _ := strconv.Atoi(r.option("maxDepth")); depth > 0 && strings.EqualFold(r.Type, "list") {
		value = shallow{value, depth}
	}
	return fields("request", r, "value", value, "timestamp", now.Unix(), "status", http.StatusOK)
}

func (r *request) value(table *mbean.Table) (any, *failure) {
	if len(r.Target) > 0 && string(r.Target) != "null" {
		return nil, badRequest("Proxy requests are not supported")
	}
	switch kind := strings.ToLower(r.Type); kind {
	case "version":
		return fields("agent", agentVersion, "protocol", protocolVersion, "config", fields(), "info", fields("product", "barnabas")), nil
	case "list":
		return r.list(table)
	case "read", "search":
		if r.MBean == "" {
			return nil, badRequest("A %s request needs an MBean name", kind)
		}
		pattern, err := mbean.ParsePattern(r.MBean)
		if err != nil {
			return nil, badRequest("Invalid object name: %v", err)
		}
		if kind == "read" {
			return r.read(table.Query(pattern), pattern.IsPattern())
		}
		return r.search(table.Query(pattern)), nil
	case "write", "exec", "notification":
		return nil, &failure{http.StatusForbidden, "java.lang.SecurityException", "Jolokia is read-only on this broker"}
	}
	return nil, badRequest("No type with name '%.100s' exists", r.Type)
}

func (r *request) nameOf(b *mbean.Bean) string {
	if r.option("canonicalNaming") == "false" {
		return b.Name
	}
	return mbean.Canonical(b.Name)
}

func (r *request) search(beans []*mbean.Bean) list {
	return func(yield func(any) bool) {
		for _, b := range beans {
			if !yield(r.nameOf(b)) {
				return
			}
		}
	}
}

// attributes returns the names that a read asks for, none for all, and whether it gave one as a
// string.
func (r *request) attributes() (names []string, single bool, f *failure) {
	var name string
	if len(r.Attribute) == 0 || json.Unmarshal(r.Attribute, &name) == nil && name == "" {
		return nil, false, nil
	}
	if name != "" {
		return []string{name}, true, nil
	}
	if json.Unmarshal(r.Attribute, &names) != nil || len(names) > maxAttributes {
		return nil, false, badRequest("The attribute must be a name, or a list of up to %d names", maxAttributes)
	}
	return slices.Compact(slices.Sorted(slices.Values(slices.DeleteFunc(names, func(n string) bool { return n == "" })))), false, nil
}

func (r *request) read(beans []*mbean.Bean, isPattern bool) (value any, f *failure) {
	names, single, f := r.attributes()
	switch {
	case f != nil:
	case len(beans) == 0:
		f = notFound("Instance", "%.1000s", r.MBean)
	case isPattern:
		value, f = r.readMany(beans, names)
	default:
		value, f = r.readOne(beans[0], names, single)
	}
	if f != nil {
		return nil, f
	}
	return descend(value, splitPath(r.Path)), nil
}

func (r *request) readOne(b *mbean.Bean, names []string, single bool) (any, *failure) {
	var pairs []any
	for _, name := range names {
		value := b.Value(name)
		if value == nil && r.option("ignoreErrors") != "true" {
			return nil, notFound("Attribute", "No such attribute: %.1000s", name)
		} else if value == nil {
			value = "ERROR: No such attribute: " + name + " (class javax.management.AttributeNotFoundException)"
		}
		if single {
			return value, nil
		}
		pairs = append(pairs, name, value)
	}
	if len(names) == 0 {
		return valuesOf(b, nil), nil
	}
	return fields(pairs...), nil
}

// readMany leaves out the beans that have none of the attributes.
func (r *request) readMany(beans []*mbean.Bean, names []string) (any, *failure) {
	beans = slices.DeleteFunc(beans, func(b *mbean.Bean) bool { return isEmpty(valuesOf(b, names)) })
	if len(beans) == 0 {
		return nil, badRequest("No matching attributes found on MBeans %.1000s", r.MBean)
	}
	return object(func(yield func(string, any) bool) {
		for _, b := range beans {
			if !yield(r.nameOf(b), valuesOf(b, names)) {
				return
			}
		}
	}), nil
}

// valuesOf returns the attributes with the sorted names, or all for no name.
func valuesOf(b *mbean.Bean, names []string) object {
	return func(yield func(string, any) bool) {
		for _, a := range b.Attributes {
			if _, wanted := slices.BinarySearch(names, a.Name); (wanted || len(names) == 0) && !yield(a.Name, a.Value) {
				return
			}
		}
	}
}

// list describes the beans by domain and key list, which the path may select.
func (r *request) list(table *mbean.Table) (any, *failure) {
	path := splitPath(r.Path)
	selector := []string{"*", "*"}
	depth := copy(selector, path)
	pattern, err := mbean.ParsePattern(selector[0] + ":" + selector[1])
	if err != nil {
		return nil, badRequest("Invalid object name: %v", err)
	}
	beans := table.Query(pattern)
	var value any
	switch {
	case len(beans) == 0 && depth < 2:
		value = fields()
	case len(beans) == 0:
	case depth == 0:
		value = object(func(yield func(string, any) bool) {
			for _, domain := range table.Domains() {
				if !yield(domain, r.describeDomain(beans, domain)) {
					return
				}
			}
		})
	case depth == 1:
		value = r.describeDomain(beans, mbean.Domain(beans[0].Name))
	default:
		value = descend(describe(beans[0]), path[depth:])
	}
	if value == nil {
		return nil, badRequest("No MBean matches the path %.1000s", r.Path)
	}
	return value, nil
}

func (r *request) describeDomain(beans []*mbean.Bean, domain string) object {
	return func(yield func(string, any) bool) {
		for _, b := range beans {
			if mbean.Domain(b.Name) == domain && !yield(r.nameOf(b)[len(domain)+1:], describe(b)) {
				return
			}
		}
	}
}

func describe(b *mbean.Bean) object {
	return fields("class", b.Class, "desc", b.Description, "attr", object(func(yield func(string, any) bool) {
		for _, a := range b.Attributes {
			if !yield(a.Name, fields("type", a.Type, "desc", a.Name, "rw", false)) {
				return
			}
		}
	}))
}
