package logging

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sirupsen/logrus"
)

// LevelName returns log4j's name of a level.
func LevelName(level logrus.Level) string {
	switch level {
	case logrus.PanicLevel:
		return "FATAL"
	case logrus.WarnLevel:
		return "WARN"
	}
	return strings.ToUpper(level.String())
}

// parseLevel takes the names of log4j and of logrus, in any case.
func parseLevel(name string) (logrus.Level, error) {
	switch name = strings.TrimSpace(name); strings.ToUpper(name) {
	case "OFF":
		return logrus.PanicLevel, nil
	case "ALL":
		return logrus.TraceLevel, nil
	}
	level, err := logrus.ParseLevel(name)
	if err != nil {
		return 0, fmt.Errorf("%.40q is not a log level; use TRACE, DEBUG, INFO, WARN, ERROR, FATAL or OFF", name)
	}
	return level, nil
}

// parseLevels reads a list such as "warn,kafka.controller=debug". A level alone is the root's.
func parseLevels(list string) (map[string]logrus.Level, error) {
	levels := map[string]logrus.Level{}
	for item := range strings.SplitSeq(list, ",") {
		// Compose keeps the quotes of `- NAME="value"`.
		if item = strings.Trim(item, " \t\r\n\"'"); item == "" {
			continue
		}
		name, value, named := strings.Cut(item, "=")
		if !named {
			name, value = Root, item
		}
		level, err := parseLevel(value)
		if err != nil {
			return nil, err
		}
		levels[strings.TrimSpace(name)] = level
	}
	return levels, nil
}

// SetImageLevels applies PREFIX_LOG4J_ROOT_LOGLEVEL and PREFIX_LOG4J_LOGGERS.
func (t *Tree) SetImageLevels(prefix string, getenv func(string) string) error {
	root, loggers := prefix+"_LOG4J_ROOT_LOGLEVEL", prefix+"_LOG4J_LOGGERS"
	levels, err := parseLevels(getenv(root))
	if err != nil {
		return fmt.Errorf("%s: %w", root, err)
	}
	named, err := parseLevels(getenv(loggers))
	if err != nil {
		return fmt.Errorf("%s: %w", loggers, err)
	}
	// Containers are awaited by the line "started", which a quiet root does not hide in cp-kafka.
	_, kafkaSet := named["kafka"]
	_, serverSet := named["kafka.server"]
	if level, ok := levels[Root]; ok && level < logrus.InfoLevel && !kafkaSet && !serverSet {
		levels[Server] = logrus.InfoLevel
	}
	maps.Copy(levels, named)
	t.setKnown(loggers, levels)
	return nil
}

// setKnown sets levels, and logs the names in the variable that are no logger's.
func (t *Tree) setKnown(variable string, levels map[string]logrus.Level) {
	unknown := slices.DeleteFunc(slices.Sorted(maps.Keys(levels)), func(name string) bool { return t.loggers[name] != nil })
	if len(unknown) > 0 {
		t.Entry().Warnf("%s names loggers that Barnabas does not have: %s", variable, strings.Join(unknown, ", "))
	}
	t.Set(levels)
}
