// Package environment turns a container's variables into configs, by the rules of the cp-kafka,
// Bitnami and wurstmeister images and of the ZooKeeper images. It does no I/O of its own: files and
// commands are reached through Host. No error or warning contains a secret.
package environment

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Host is the container that the variables are read in.
type Host struct {
	Vars       map[string]string
	Name       string // the host name
	Files      fs.FS  // the root directory
	Mounts     string // the text of /proc/self/mountinfo
	Text       func(path string) ([]byte, error)
	Properties func(path string) (map[string]string, error)
	Run        func(command string) (string, error) // in a shell; returns the standard output
}

// reader consumes variables, so that those left over are configs. It collects all errors.
type reader struct {
	Host
	warnings []string
	errs     []error
}

// serviceVariable matches what Kubernetes sets for a Service named kafka, kafka-0, zookeeper and so
// on, except NAME_PORT, which is told by its value.
var serviceVariable = regexp.MustCompile(`_SERVICE_(HOST|PORT(_.+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?$`)

func newReader(h Host) *reader {
	h.Vars = maps.Clone(h.Vars)
	maps.DeleteFunc(h.Vars, func(name, value string) bool {
		isLink := strings.HasPrefix(value, "tcp://") || strings.HasPrefix(value, "udp://")
		return serviceVariable.MatchString(name) || strings.HasSuffix(name, "_PORT") && isLink
	})
	return &reader{Host: h}
}

func (r *reader) warn(format string, args ...any) {
	r.warnings = append(r.warnings, fmt.Sprintf(format, args...))
}

func (r *reader) fail(format string, args ...any) {
	r.errs = append(r.errs, fmt.Errorf(format, args...))
}

// take returns a variable's value and removes the variable.
func (r *reader) take(name string) string {
	value := r.Vars[name]
	delete(r.Vars, name)
	return strings.TrimSpace(value)
}

// names returns the sorted names of the variables with one of the prefixes.
func (r *reader) names(prefixes ...string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.Vars)), func(name string) bool { return !hasPrefix(name, prefixes...) })
}

func hasPrefix(s string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(s, p) })
}

// content reads the file that a variable names, without its last line ends.
func (r *reader) content(variable, path string) string {
	text, err := r.Text(path)
	if err != nil {
		r.fail("%s: %w", variable, err)
	}
	return strings.TrimRight(string(text), "\r\n")
}

// readFileVariables replaces each NAME_FILE by NAME with the file's content.
func (r *reader) readFileVariables(prefixes ...string) {
	for _, name := range r.names(prefixes...) {
		base, ok := strings.CutSuffix(name, "_FILE")
		if !ok || strings.HasSuffix(base, "STORE") || name == "ZOOKEEPER_TRACE_FILE" { // these hold a path
			continue
		}
		if path := r.take(name); path != "" {
			failures := len(r.errs)
			if r.Vars[base] = r.content(name, path); r.Vars[base] == "" && len(r.errs) == failures {
				r.fail("%s: %s is empty", name, path) // a default password would apply
			}
		}
	}
}

// firstFile returns the first of the paths that exists or cannot be examined, or "".
func (r *reader) firstFile(paths ...string) string {
	for _, path := range paths {
		if _, err := fs.Stat(r.Files, strings.TrimPrefix(path, "/")); !errors.Is(err, fs.ErrNotExist) {
			return path
		}
	}
	return ""
}

func isYes(value string) bool {
	return slices.Contains([]string{"yes", "true", "1"}, strings.ToLower(value))
}

// splitAccounts splits a list of users or passwords as Bitnami's images do.
func splitAccounts(list string) []string {
	return strings.FieldsFunc(list, func(c rune) bool { return strings.ContainsRune(",; \t\n", c) })
}

// jaasString quotes a value for a JAAS entry.
func jaasString(value string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(value) + `"`
}

// IsZooKeeper tells whether the variables are those of a ZooKeeper container.
func IsZooKeeper(h Host) bool {
	r := newReader(h)
	isBroker := len(r.names("KAFKA_CFG_", "KAFKA_ZOOKEEPER_CONNECT", "KAFKA_LISTENERS", "KAFKA_ADVERTISED_")) > 0
	return !isBroker && len(r.names("ZOOKEEPER_", "ZOO_", "ALLOW_ANONYMOUS_LOGIN")) > 0
}
