package logging

import (
	"fmt"

	"github.com/sirupsen/logrus"
)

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
