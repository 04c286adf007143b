package logging

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func env(pairs ...string) func(string) string {
	return func(name string) string {
		for i := 0; i < len(pairs); i += 2 {
			if pairs[i] == name {
				return pairs[i+1]
			}
		}
		return ""
	}
}

func read(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return string(text)
}

func TestLevelsAreInherited(t *testing.T) {
	tree := New(io.Discard, logrus.InfoLevel)
	controller := Part(tree.Entry(), "controller").Logger
	tree.Set(map[string]logrus.Level{Root: logrus.DebugLevel})
	assert.Equal(t, logrus.DebugLevel, controller.GetLevel())
	assert.Equal(t, logrus.WarnLevel, tree.Levels()[Requests])

	tree.Set(map[string]logrus.Level{"kafka": logrus.ErrorLevel, "kafka.controller": logrus.TraceLevel})
	assert.Equal(t, logrus.TraceLevel, controller.GetLevel())
	assert.Equal(t, logrus.ErrorLevel, tree.Levels()[Server])
	assert.Equal(t, logrus.DebugLevel, tree.Levels()[StateChange])

	tree.Unset("kafka.controller")
	assert.Equal(t, logrus.ErrorLevel, controller.GetLevel())
	tree.Unset("kafka")
	tree.Unset(Root)
	assert.Equal(t, logrus.DebugLevel, controller.GetLevel())
}

func TestPartOfAPlainLogger(t *testing.T) {
	log := logrus.NewEntry(logrus.New())
	part := Part(log, "controller")
	assert.Same(t, log.Logger, part.Logger)
	assert.Equal(t, "controller", part.Data["part"])
}

func TestConfigure(t *testing.T) {
	var out bytes.Buffer
	tree := New(&out, logrus.InfoLevel)
	tree.Configure(env("BARNABAS_LOG_LEVEL", " Warning, kafka.request.logger = DEBUG,kafka.none=off,"))
	assert.Equal(t, logrus.WarnLevel, tree.Levels()[Server])
	assert.Equal(t, logrus.DebugLevel, tree.Levels()[Requests])
	assert.Contains(t, out.String(), "loggers that Barnabas does not have: kafka.none")

	tree.Configure(env("BARNABAS_LOG_LEVEL", "debug,kafka=loud", "BARNABAS_LOG_FORMAT", "xml"))
	assert.Equal(t, logrus.WarnLevel, tree.Levels()[Root])
	assert.Contains(t, out.String(), `BARNABAS_LOG_LEVEL is ignored: \"loud\" is not a log level`)
	assert.Contains(t, out.String(), `BARNABAS_LOG_FORMAT is ignored: \"xml\"`)
}

func TestImageLevels(t *testing.T) {
	for _, c := range []struct {
		root, loggers      string
		server, controller logrus.Level
	}{
		{"", "", logrus.InfoLevel, logrus.InfoLevel},
		{"WARN", "", logrus.InfoLevel, logrus.WarnLevel},
		{"DEBUG", "", logrus.DebugLevel, logrus.DebugLevel},
		{"WARN", "kafka=ERROR", logrus.ErrorLevel, logrus.ErrorLevel},
		{"", `"kafka.controller=WARN,state.change.logger=INFO"`, logrus.InfoLevel, logrus.WarnLevel},
	} {
		tree := New(io.Discard, logrus.InfoLevel)
		require.NoError(t, tree.SetImageLevels("KAFKA", env("KAFKA_LOG4J_ROOT_LOGLEVEL", c.root, "KAFKA_LOG4J_LOGGERS", c.loggers)))
		assert.Equal(t, c.server, tree.Levels()[Server], c)
		assert.Equal(t, c.controller, tree.Levels()[Controller], c)
	}
	tree := New(io.Discard, logrus.InfoLevel)
	assert.ErrorContains(t, tree.SetImageLevels("KAFKA", env("KAFKA_LOG4J_ROOT_LOGLEVEL", "LOUD")), `KAFKA_LOG4J_ROOT_LOGLEVEL: "LOUD" is not a log level`)
	assert.ErrorContains(t, tree.SetImageLevels("KAFKA", env("KAFKA_LOG4J_LOGGERS", "kafka.controller")), "KAFKA_LOG4J_LOGGERS")
}

func TestFormats(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 6e6, time.UTC)
	line := func(format, message string) string {
		var out bytes.Buffer
		tree := New(&out, logrus.InfoLevel)
		tree.Configure(env("BARNABAS_LOG_FORMAT", format))
		tree.Entry().WithField("part", "x").WithField("broker", int32(1)).WithError(errors.New("a\nb")).WithTime(at).Warn(message)
		return out.String()
	}
	assert.Equal(t, `time="2026-01-02 03:04:05.006Z" level=warning msg="Group g\nh" broker=1 error="a\nb" part=x`+"\n", line("", "Group g\nh"))
	assert.Equal(t, `[2026-01-02 03:04:05,006] WARN Group g\nh broker=1 error="a\nb" (kafka.server.KafkaServer)`+"\n", line("kafka", "Group g\nh"))
	assert.Equal(t, "[2026-01-02 03:04:05,006] WARN started (kafka.server.KafkaServer)\n", line("kafka", "started (kafka.server.KafkaServer)"))
	var fields map[string]any
	require.NoError(t, json.Unmarshal([]byte(line("JSON", "Group g\nh")), &fields))
	assert.Equal(t, map[string]any{"time": "2026-01-02T03:04:05.006Z", "level": "WARN", "logger": Server,
		"message": "Group g\nh", "broker": 1.0, "error": "a\nb", "part": "x"}, fields)
}

func TestEachLoggerWritesItsFile(t *testing.T) {
	var out bytes.Buffer
	dir := filepath.Join(t.TempDir(), "new")
	tree := New(&out, logrus.InfoLevel)
	tree.OpenFiles(env("LOG_DIR", dir), true)
	Part(tree.Entry(), "groups").Warn("of groups")
	for logger := range fileOf {
		Named(tree.Entry(), logger).Warn("of " + logger)
	}
	assert.Regexp(t, `^\[.*\] WARN of groups \(kafka.coordinator.group.GroupCoordinator\)\n$`, read(t, dir, serverLog))
	for logger, name := range fileOf {
		assert.Regexp(t, `^\[.*\] WARN of `+logger+` \(`+logger+`\)\n$`, read(t, dir, name))
		assert.Equal(t, logger != Requests, strings.Contains(out.String(), "of "+logger), logger)
	}
}

func TestFilesAreRotated(t *testing.T) {
	dir := t.TempDir()
	tree := New(io.Discard, logrus.InfoLevel)
	tree.OpenFiles(env("LOG_DIR", dir, "BARNABAS_LOG_FILE_MB", "1", "BARNABAS_LOG_OLD_FILES", "1"), false)
	for i := range 350 {
		tree.Entry().Infof("%s line %d.", strings.Repeat("x", 10_000), i)
	}
	require.Eventually(t, func() bool {
		files, err := os.ReadDir(dir)
		return err == nil && len(files) == 2
	}, time.Minute, 10*time.Millisecond)
	current := read(t, dir, serverLog)
	assert.Less(t, len(current), 1<<20)
	assert.Contains(t, current, "line 349.")
}

func TestSharedAndMovedFiles(t *testing.T) {
	dir := t.TempDir()
	var logs [2]*logrus.Entry
	for i := range logs {
		tree := New(io.Discard, logrus.InfoLevel)
		tree.OpenFiles(env("LOG_DIR", dir), false)
		logs[i] = tree.Entry()
	}
	for i := range 100 {
		logs[i%2].Info(i)
	}
	text := read(t, dir, serverLog)
	for i := range 100 {
		assert.Contains(t, text, fmt.Sprintf("INFO %d (", i))
	}

	require.NoError(t, os.Rename(filepath.Join(dir, serverLog), filepath.Join(dir, "server.log.1")))
	logs[0].WithTime(time.Now().Add(time.Hour)).Info("after logrotate")
	assert.Contains(t, read(t, dir, serverLog), "after logrotate")
}

func TestUnwritableDirectory(t *testing.T) {
	var out bytes.Buffer
	dir := filepath.Join(t.TempDir(), "logs")
	require.NoError(t, os.WriteFile(dir, nil, 0o644))
	tree := New(&out, logrus.InfoLevel)
	tree.OpenFiles(env("LOG_DIR", dir, "BARNABAS_LOG_FILE_MB", "100MB"), true)
	Named(tree.Entry(), Requests).Warn("not lost")
	assert.Contains(t, out.String(), "Cannot write the log files in LOG_DIR: mkdir "+dir+": not a directory")
	assert.Contains(t, out.String(), "BARNABAS_LOG_FILE_MB is ignored")
	assert.Contains(t, out.String(), "not lost")

	require.NoError(t, os.Remove(dir))
	tree.Entry().Info("writable again")
	assert.Contains(t, read(t, dir, serverLog), "writable again")
}
