package migrate

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"barnabas/config/textfile"
)

// WithEnvironment runs f with the variables of a file in place of the process's own. The broker's
// code reads KAFKA_OPTS and the others from there. Unless the file has them, the variables that
// lead to the log files stay: Kafka's script does not export its default LOG_DIR.
func WithEnvironment(path string, f func() error) error {
	data, err := textfile.Config.ReadBytes(path)
	if err != nil {
		return err
	}
	// In /proc/PID/environ, NUL ends each variable. In UTF-16 it also precedes a line feed or a
	// letter.
	variables := strings.Split(strings.TrimSuffix(string(data), "\x00"), "\x00")
	if !strings.HasSuffix(string(data), "\x00") || !strings.Contains(variables[0], "=") {
		if data, err = textfile.Read(path); err != nil {
			return err
		}
		if variables, err = parseEnvironment(string(data)); err != nil {
			return fmt.Errorf("%s, %w", path, err)
		}
	}
	defer setEnvironment(os.Environ())
	kept := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return !strings.HasPrefix(variable, "LOG_DIR=") && !strings.HasPrefix(variable, "BARNABAS_HOME=")
	})
	setEnvironment(append(kept, variables...))
	return f()
}

func setEnvironment(variables []string) {
	os.Clearenv()
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		_ = os.Setenv(name, value) // fails for an empty name or a NUL, which no program could read either
	}
}

var (
	ignoredLines = regexp.MustCompile(`^(?:\s+|[#;].*)*`)
	assignment   = regexp.MustCompile(`^(?:export[ \t]+)?([A-Za-z_][\w.]*)[ \t]*=[ \t]*` +
		`(?:(?:"((?:[^"\\]|\\(?s:.))*)"|'([^']*)')[ \t]*(?:#.*)?|((?:[^"'\n\\]|\\(?s:.))(?:[^\n\\]|\\(?s:.))*)?)(?:\n|$)`)
	unescape  = strings.NewReplacer("\\\n", "", `\\`, `\`, `\"`, `"`, `\$`, `$`)
	reference = regexp.MustCompile(`(?:^|[^\\])\$[A-Za-z_({]`)
)

// parseEnvironment reads the NAME=VALUE lines of systemd's EnvironmentFile, Docker's --env-file or
// a simple shell script. These disagree on $NAME, so it is refused in Java options.
func parseEnvironment(text string) (variables []string, err error) {
	for rest := text; ; {
		rest = rest[len(ignoredLines.FindString(rest)):]
		if rest == "" {
			return variables, nil
		}
		line := 1 + strings.Count(text[:len(text)-len(rest)], "\n")
		m := assignment.FindStringSubmatch(rest)
		if m == nil { // not quoted in the error: it may hold a password
			return nil, fmt.Errorf("line %d: expected NAME=VALUE, with any quotes around the whole value", line)
		}
		name, escaped := m[1], m[2]+strings.TrimSpace(m[4])
		if (strings.HasSuffix(name, "_OPTS") || strings.HasSuffix(name, "_OPTIONS") || name == "EXTRA_ARGS") && reference.MatchString(escaped) {
			return nil, fmt.Errorf("line %d: variables in %s are not expanded; source the file and leave out --env-file, or pass /proc/PID/environ", line, name)
		}
		variables, rest = append(variables, name+"="+unescape.Replace(escaped)+m[3]), rest[len(m[0]):]
	}
}
