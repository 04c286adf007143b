package admin

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/logging"
	"barnabas/zkstate/admin/audit"
)

// The levels of loggers (KIP-412). As in Kafka, a change lasts until the broker restarts.

var levels = map[string]logrus.Level{"FATAL": logrus.FatalLevel, "ERROR": logrus.ErrorLevel,
	"WARN": logrus.WarnLevel, "INFO": logrus.InfoLevel, "DEBUG": logrus.DebugLevel, "TRACE": logrus.TraceLevel}

// loggerLevels returns each logger's effective level. If Config.Log has no named loggers, it
// returns only the root logger.
func (a *Admin) loggerLevels() map[string]logrus.Level {
	if tree := logging.Of(a.cfg.Log); tree != nil {
		return tree.Levels()
	}
	return map[string]logrus.Level{logging.Root: a.cfg.Log.Logger.GetLevel()}
}

func (a *Admin) describeLoggers(r Resource) ([]ConfigDescription, error) {
	if r.Name == "" {
		return nil, newError(kerr.InvalidRequest, "Broker id must not be empty")
	}
	if _, err := a.brokerEntity(r.Name, "Broker id must be an integer, but it is: %s", "Unexpected broker id, expected %d but received %s"); err != nil {
		return nil, err
	}
	var described []ConfigDescription
	loggers := a.loggerLevels()
	for _, name := range slices.Sorted(maps.Keys(loggers)) {
		described = append(described, ConfigDescription{Name: name, Value: new(logging.LevelName(loggers[name])), Source: SourceBrokerLogger})
	}
	return described, nil
}

// alterLoggers sets log levels, or only validates them. Nothing is set unless all operations are
// valid. The error message for a wrong broker id repeats the expected id on purpose, to match
// Kafka's message.
func (a *Admin) alterLoggers(ctx context.Context, spec IncrementalSpec, validateOnly bool) error {
	id, err := strconv.ParseInt(spec.Resource.Name, 10, 32)
	switch {
	case err != nil:
		return newError(kerr.InvalidRequest, "Node id must be an integer, but it is: %s", spec.Resource.Name)
	case int32(id) != a.cfg.BrokerID:
		return newError(kerr.InvalidRequest, "Unexpected node id. Expected %d, but received %d", a.cfg.BrokerID, a.cfg.BrokerID)
	}
	loggers := a.loggerLevels()
	for _, op := range spec.Ops {
		if err := checkLevel(op, loggers); err != nil {
			return err
		}
	}
	if validateOnly {
		return nil
	}
	tree := logging.Of(a.cfg.Log)
	for _, op := range spec.Ops {
		// tree is not nil here: without it only the root logger exists, and validation refuses to
		// delete that one.
		if op.Op == OpDelete {
			a.cfg.Log.Warnf("Logger %s inherits its level until the broker restarts", op.Name)
			tree.Unset(op.Name)
			continue
		}
		a.cfg.Log.Warnf("Log level of %s set to %s until the broker restarts", op.Name, *op.Value)
		if tree != nil {
			tree.Set(map[string]logrus.Level{op.Name: levels[*op.Value]})
		} else {
			a.cfg.Log.Logger.SetLevel(levels[*op.Value])
		}
	}
	now := a.loggerLevels()
	for _, op := range spec.Ops {
		audit.Note(ctx, audit.Resource{Kind: audit.Loggers, Name: spec.Resource.Name},
			audit.Change(op.Name, audit.Text(logging.LevelName(loggers[op.Name])), audit.Text(logging.LevelName(now[op.Name]))))
	}
	return nil
}

func checkLevel(op ConfigOp, loggers map[string]logrus.Level) error {
	_, exists := loggers[op.Name]
	switch {
	case op.Op == OpAppend:
		return newError(kerr.InvalidRequest, "APPEND operation is not allowed for the BROKER_LOGGER resource")
	case op.Op == OpSubtract:
		return newError(kerr.InvalidRequest, "SUBTRACT operation is not allowed for the BROKER_LOGGER resource")
	case !exists:
		return newError(kerr.InvalidConfig, "Logger %s does not exist!", op.Name)
	case op.Op == OpDelete && op.Name == logging.Root:
		return newError(kerr.InvalidRequest, "Removing the log level of the root logger is not allowed")
	case op.Op == OpDelete:
		return nil
	case op.Op != OpSet:
		return newError(kerr.InvalidRequest, "Unknown operations type %d", op.Op)
	case op.Value == nil:
		return newError(kerr.InvalidRequest, "Null value not supported for : %s", op.Name)
	}
	if _, legal := levels[*op.Value]; !legal {
		return newError(kerr.InvalidConfig, "Cannot set the log level of %s to %s as it is not a supported log level. "+
			"Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN", op.Name, *op.Value)
	}
	return nil
}
