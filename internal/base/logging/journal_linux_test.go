package logging

import (
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyTheJournalGetsPriorities(t *testing.T) {
	for name, c := range map[string]struct {
		otherInode uint64
		want       []string
	}{
		"the journal":       {want: []string{"<3>[", "<4>[", "<6>[", "<7>["}},
		"redirected output": {otherInode: 1, want: []string{"[", "[", "[", "["}},
	} {
		t.Run(name, func(t *testing.T) {
			reader, stdout, err := os.Pipe()
			require.NoError(t, err)
			defer reader.Close()
			var stat syscall.Stat_t
			require.NoError(t, syscall.Fstat(int(stdout.Fd()), &stat))
			dir := t.TempDir()
			getenv := env("JOURNAL_STREAM", fmt.Sprintf("%d:%d", stat.Dev, stat.Ino+c.otherInode), "BARNABAS_LOG_FORMAT", "kafka", "LOG_DIR", dir)
			tree := New(stdout, logrus.DebugLevel)
			tree.Configure(getenv)
			tree.OpenFiles(getenv, false)
			for _, level := range []logrus.Level{logrus.ErrorLevel, logrus.WarnLevel, logrus.InfoLevel, logrus.DebugLevel} {
				tree.Entry().Log(level, "two\nlines")
			}
			require.NoError(t, stdout.Close())

			written, err := io.ReadAll(reader)
			require.NoError(t, err)
			var starts []string
			for line := range strings.Lines(string(written)) {
				starts = append(starts, line[:strings.Index(line, "[")+1])
			}
			assert.Equal(t, c.want, starts)
			file, err := os.ReadFile(dir + "/" + serverLog)
			require.NoError(t, err)
			assert.Contains(t, string(file), "WARN")
			assert.NotContains(t, string(file), "<")
		})
	}
}
