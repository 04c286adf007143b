// Package environment turns a container's variables into configs, by the rules of the cp-kafka,
// Bitnami, wurstmeister, Debezium and Ubuntu images and of the ZooKeeper images. It does no I/O of
// its own: files and commands are reached through Host. No error or warning contains a secret.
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
	Name       string   // the host name
	Address    string   // the container's IP address
	ConfigFile string   // the server.properties that the command names, or ""
	Overrides  []string // the command's KEY=VALUE arguments
	Files      fs.FS    // the root directory
	Mounts     string   // the text of /proc/self/mountinfo
	Text       func(path string) ([]byte, error)
	Properties func(path string) (map[string]string, error)
	Run        func(command string) (string, error) // in a shell; returns the standard output
}

// reader consumes variables, so that those left over are configs. It collects all errors.
type reader struct {
	Host
	link     string            // HOST:PORT of the ZooKeeper of docker run --link
	origins  map[string]string // the variable that sets a config
	literal  map[string]bool   // the variables that were read from a NAME_FILE
	read     map[string]bool   // the properties files that have been applied
	warnings []string
	errs     []error

	defaultedPasswords []string // the variables, without KAFKA_, that got Bitnami's default
}

// serviceVariable matches what Kubernetes sets for a Service named kafka, kafka-0, zookeeper and so
// on, except NAME_PORT, which is told by its value.
var serviceVariable = regexp.MustCompile(`_SERVICE_(HOST|PORT(_.+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?$`)

// newReader drops the variables that Kubernetes sets for Services, and Docker for links.
func newReader(h Host) *reader {
	r := &reader{Host: h, origins: map[string]string{}, literal: map[string]bool{}, read: map[string]bool{}}
	r.Vars = maps.Clone(h.Vars)
	var links, zooKeepers []string
	for _, name := range r.names("") {
		alias, ok := strings.CutSuffix(name, "_NAME") // Kubernetes sets no such variable
		if !ok || !strings.HasPrefix(r.Vars[name], "/") || !strings.Contains(r.Vars[alias+"_PORT"], "://") {
			continue
		}
		links = append(links, name, alias+"_ENV_")
		if address, ok := strings.CutPrefix(r.Vars[alias+"_PORT_2181_TCP"], "tcp://"); ok {
			zooKeepers = append(zooKeepers, address)
		}
	}
	r.link = strings.Join(slices.Compact(slices.Sorted(slices.Values(zooKeepers))), ",")
	maps.DeleteFunc(r.Vars, func(name, value string) bool {
		isAddress := strings.HasPrefix(value, "tcp://") || strings.HasPrefix(value, "udp://")
		return serviceVariable.MatchString(name) || strings.HasSuffix(name, "_PORT") && isAddress || hasPrefix(name, links...)
	})
	return r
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

func (r *reader) has(prefixes ...string) bool { return len(r.names(prefixes...)) > 0 }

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

// holdsPath matches the NAME_FILE variables that are configs of their own, with a path as value.
var holdsPath = regexp.MustCompile(`(STORE|_CONF|^ZOOKEEPER_TRACE|_RSM_CONFIG_.*_(PUBLIC_KEY|PRIVATE_KEY|AWS_CREDENTIALS))_FILE$`)

// readFileVariables replaces each NAME_FILE by NAME with the file's content.
func (r *reader) readFileVariables(prefixes ...string) {
	for _, name := range r.names(prefixes...) {
		base, ok := strings.CutSuffix(name, "_FILE")
		if !ok || holdsPath.MatchString(name) {
			continue
		}
		if path := r.take(name); path != "" {
			failures := len(r.errs)
			r.literal[base] = true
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

func setDefault(set map[string]string, key, value string) {
	if _, given := set[key]; !given && value != "" {
		set[key] = value
	}
}
