// Package logging is a server's own log: loggers with Kafka's names and their levels, the line
// formats, and the rotated files of LOG_DIR.
//
// The rest of the code logs through a *logrus.Entry. Part and Named switch an entry to another
// logger of the same Tree, and leave it on its logger if that belongs to no Tree.
package logging

import (
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sirupsen/logrus"
)

// Loggers that code names. Those with their own file are in fileOf.
const (
	Root        = "root"
	Server      = "kafka.server.KafkaServer"
	Controller  = "kafka.controller.KafkaController"
	StateChange = "state.change.logger"
	Authorizer  = "kafka.authorizer.logger"
	Requests    = "kafka.request.logger"
	Cleaner     = "kafka.log.LogCleaner"
	Audit       = "barnabas.audit"
)

// loggerOfPart maps the field "part" to the logger of the same code in Kafka.
var loggerOfPart = map[string]string{
	"admin":         "kafka.server.ZkAdminManager",
	"api":           "kafka.server.KafkaApis",
	"audit":         Audit,
	"authorizer":    Authorizer,
	"configuration": "kafka.server.DynamicBrokerConfig",
	"console":       "barnabas.console",
	"controller":    Controller,
	"fetcher":       "kafka.server.ReplicaFetcherThread",
	"groups":        "kafka.coordinator.group.GroupCoordinator",
	"isr":           "kafka.server.AlterPartitionManager",
	"log":           "kafka.log.LogManager",
	"metrics":       "barnabas.metrics",
	"mover":         "kafka.server.ReplicaAlterLogDirsThread",
	"network":       "kafka.network.SocketServer",
	"partition":     "kafka.cluster.Partition",
	"peer":          "org.apache.kafka.clients.NetworkClient",
	"security":      "kafka.security.CredentialProvider",
	"transactions":  "kafka.coordinator.transaction.TransactionCoordinator",
	"zookeeper":     "org.apache.zookeeper",
}

// Tree is the loggers of one process. As in log4j, a logger without its own level has that of the
// nearest ancestor in its dotted name, or else the root's.
type Tree struct {
	out     *output
	loggers map[string]*logrus.Logger // with all ancestors; not changed after New

	mu  sync.Mutex
	own map[string]logrus.Level
}

// New returns loggers that write to stdout at the given root level.
func New(stdout io.Writer, root logrus.Level) *Tree {
	t := &Tree{
		out:     &output{stdout: stdout, stdoutFormat: formatText, fileFormat: formatKafka},
		loggers: map[string]*logrus.Logger{},
		// A root level of DEBUG must not log every request, and one of WARN must not end the audit log.
		own: map[string]logrus.Level{Root: root, Requests: logrus.WarnLevel, Audit: logrus.InfoLevel},
	}
	add := func(name string) {
		for ; t.loggers[name] == nil; name = parent(name) {
			s := &sink{tree: t, name: name}
			t.loggers[name] = &logrus.Logger{Out: io.Discard, Formatter: s, Hooks: logrus.LevelHooks{}}
			t.loggers[name].AddHook(s)
		}
	}
	for _, name := range slices.Concat([]string{Server, StateChange, Requests, Cleaner}, slices.Collect(maps.Values(loggerOfPart)), silentLoggers) {
		add(name)
		for _, alias := range aliasesOf[name] {
			add(alias)
		}
	}
	t.applyLocked()
	return t
}

// parent of the root is the root.
func parent(name string) string {
	if i := strings.LastIndexByte(name, '.'); i >= 0 {
		return name[:i]
	}
	return Root
}

// Entry returns the log for lines that belong to no part.
func (t *Tree) Entry() *logrus.Entry { return logrus.NewEntry(t.loggers[Server]) }

// Of returns the Tree that log belongs to, or nil.
func Of(log *logrus.Entry) *Tree {
	if log == nil {
		return nil
	}
	if s, ok := log.Logger.Formatter.(*sink); ok {
		return s.tree
	}
	return nil
}

// Part returns log with the field "part", on that part's logger.
func Part(log *logrus.Entry, part string) *logrus.Entry {
	return Named(log.WithField("part", part), loggerOfPart[part])
}

// Named returns log with its fields, on the named logger.
func Named(log *logrus.Entry, name string) *logrus.Entry {
	t := Of(log)
	if t == nil || t.loggers[name] == nil {
		return log
	}
	named := log.Dup()
	named.Logger = t.loggers[name]
	return named
}

// Levels returns the effective level of every logger.
func (t *Tree) Levels() map[string]logrus.Level {
	levels := make(map[string]logrus.Level, len(t.loggers))
	for name, logger := range t.loggers {
		levels[name] = logger.GetLevel()
	}
	return levels
}

// Set gives loggers their own levels.
func (t *Tree) Set(levels map[string]logrus.Level) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.Copy(t.own, levels)
	t.applyLocked()
}

// Unset makes a logger inherit its level. The root keeps its own.
func (t *Tree) Unset(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if name != Root {
		delete(t.own, name)
	}
	t.applyLocked()
}

func (t *Tree) applyLocked() {
	for name, logger := range t.loggers {
		level, ok := t.givenLevelLocked(name)
		for !ok {
			name = parent(name)
			level, ok = t.own[name]
		}
		logger.SetLevel(level)
	}
}

// givenLevelLocked returns the level that was set for a logger, or else for its aliases.
func (t *Tree) givenLevelLocked(name string) (level logrus.Level, given bool) {
	if own, ok := t.own[name]; ok {
		return own, true
	}
	for _, alias := range aliasesOf[name] {
		if own, ok := t.own[alias]; ok {
			level, given = max(level, own), true
		}
	}
	return level, given
}

// sink writes a logger's entries as a hook, since one entry may go to two places in two formats.
// It is also the logger's formatter, by which Of finds the Tree.
type sink struct {
	tree *Tree
	name string
}

func (s *sink) Levels() []logrus.Level               { return logrus.AllLevels }
func (s *sink) Fire(e *logrus.Entry) error           { return s.tree.out.write(s.name, e) }
func (s *sink) Format(*logrus.Entry) ([]byte, error) { return nil, nil }
