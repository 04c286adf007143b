package logging

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/sirupsen/logrus"
)

// PrintError writes the message with which a command fails, and which is not a line of a log. If w is
// systemd's journal, each line of the message gets the priority of an error.
func PrintError(w io.Writer, format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if !isJournal(w, os.Getenv("JOURNAL_STREAM")) {
		fmt.Fprint(w, message)
		return
	}
	for line := range strings.Lines(message) {
		_, _ = w.Write(withPriority([]byte(line), logrus.ErrorLevel)) // there is no other place to report to
	}
}

// withPriority begins a line with its syslog priority, which systemd's journal stores and removes
// from the text. Without it every line counts as info, and "journalctl -p warning" finds nothing.
func withPriority(line []byte, level logrus.Level) []byte {
	return fmt.Appendf(nil, "<%d>%s", syslogPriority(level), line)
}

func syslogPriority(level logrus.Level) int {
	const critical, err, warning, info, debug = 2, 3, 4, 6, 7
	switch level {
	case logrus.PanicLevel, logrus.FatalLevel:
		return critical
	case logrus.ErrorLevel:
		return err
	case logrus.WarnLevel:
		return warning
	case logrus.InfoLevel:
		return info
	}
	return debug
}
