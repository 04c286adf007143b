package logging

import (
	"io"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
)

func TestAnAliasSetsTheLevelOfTheLoggerThatWritesItsLines(t *testing.T) {
	tree := New(io.Discard, logrus.InfoLevel)
	set := func(name string, level logrus.Level, part string) logrus.Level {
		require.Contains(t, tree.Levels(), name)
		tree.Set(map[string]logrus.Level{name: level})
		return Part(tree.Entry(), part).Logger.GetLevel()
	}
	require.Equal(t, logrus.InfoLevel, set("kafka.network.RequestChannel$", logrus.WarnLevel, "network"))
	require.Equal(t, logrus.WarnLevel, set("org.apache.kafka.common.network.Selector", logrus.WarnLevel, "network"))
	require.Equal(t, logrus.DebugLevel, set("kafka.log.UnifiedLog", logrus.DebugLevel, "log"))
	require.Equal(t, logrus.DebugLevel, set("kafka.log.LocalLog", logrus.WarnLevel, "log"), "the most verbose alias counts")
	require.Equal(t, logrus.ErrorLevel, set("kafka.log.LogManager", logrus.ErrorLevel, "log"), "its own level comes first")
	tree.Unset("org.apache.kafka.common.network.Selector")
	require.Equal(t, logrus.InfoLevel, Part(tree.Entry(), "network").Logger.GetLevel())
}
