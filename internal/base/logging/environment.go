package logging

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

const (
	defaultFileMegabytes = 100
	defaultOldFiles      = 10
)

// Configure applies systemd's JOURNAL_STREAM, BARNABAS_LOG_FORMAT and BARNABAS_LOG_LEVEL. An invalid
// value is logged and ignored: a broker does not stay down for its log.
func (t *Tree) Configure(getenv func(string) string) {
	t.out.detectJournal(getenv("JOURNAL_STREAM"))
	if name := strings.TrimSpace(getenv("BARNABAS_LOG_FORMAT")); name != "" {
		if format := formats[strings.ToLower(name)]; format != nil {
			t.out.setFormat(format)
		} else {
			t.Entry().Warnf("BARNABAS_LOG_FORMAT is ignored: %.40q is not text, kafka or json", name)
		}
	}
	if levels, err := parseLevels(getenv("BARNABAS_LOG_LEVEL")); err != nil {
		t.Entry().Warnf("BARNABAS_LOG_LEVEL is ignored: %v", err)
	} else {
		t.setKnown("BARNABAS_LOG_LEVEL", levels)
	}
}

// OpenFiles starts to write the files in LOG_DIR, if that is set. A directory that cannot be
// written is logged, and tried again with each line.
func (t *Tree) OpenFiles(getenv func(string) string, broker bool) {
	dir := getenv("LOG_DIR")
	if dir == "" {
		return
	}
	var invalid []string
	number := func(variable string, fallback int) int {
		n, err := strconv.ParseUint(cmp.Or(strings.TrimSpace(getenv(variable)), strconv.Itoa(fallback)), 10, 20)
		if err != nil || n == 0 || n > 1e6 {
			invalid = append(invalid, variable)
			return fallback
		}
		return int(n)
	}
	limits := rotation{number("BARNABAS_LOG_FILE_MB", defaultFileMegabytes), number("BARNABAS_LOG_OLD_FILES", defaultOldFiles)}
	if err := t.out.openFiles(dir, limits, broker); err != nil {
		t.Entry().Errorf("Cannot write the log files in LOG_DIR: %v", err)
	}
	for _, variable := range invalid {
		t.Entry().Warnf("%s is ignored: %.40q is not a number from 1 to 1000000", variable, getenv(variable))
	}
}

// DaemonDir is where a server that is started with -daemon logs: LOG_DIR, or else logs/ beside the
// directory of the script or link that was called. scripts/barnabas.sh sets BARNABAS_HOME.
func DaemonDir() string {
	if dir := os.Getenv("LOG_DIR"); dir != "" {
		return dir
	}
	home := os.Getenv("BARNABAS_HOME")
	if home == "" {
		called, _ := exec.LookPath(os.Args[0])
		self, _ := os.Executable()
		home = filepath.Dir(cmp.Or(called, self, os.Args[0]))
		if abs, err := filepath.Abs(home); err == nil && filepath.Base(abs) == "bin" {
			home = filepath.Dir(abs)
		}
	}
	return filepath.Join(home, "logs")
}
