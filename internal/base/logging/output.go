package logging

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"
	"gopkg.in/natefinch/lumberjack.v2"
)

const serverLog = "server.log"

// fileOf has the loggers whose lines are not in server.log, as in Kafka's log4j.properties.
var fileOf = map[string]string{
	Controller:  "controller.log",
	StateChange: "state-change.log",
	Authorizer:  "kafka-authorizer.log",
	Requests:    "kafka-request.log",
	Cleaner:     "log-cleaner.log",
	Audit:       "audit.log",
}

// output writes each line to stdout and to its file.
type output struct {
	mu                       sync.Mutex
	stdout                   io.Writer
	journal                  bool // stdout is systemd's journal
	stdoutFormat, fileFormat format
	files                    map[string]*file // by name; nil without LOG_DIR
}

type rotation struct{ megabytes, oldFiles int }

func (o *output) setFormat(f format) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.stdoutFormat, o.fileFormat = f, f
}

func (o *output) detectJournal(stream string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.journal = isJournal(o.stdout, stream)
}

// openFiles creates the files at once, so that a log shipper finds the quiet ones too.
func (o *output) openFiles(dir string, limits rotation, broker bool) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.files = map[string]*file{}
	names := []string{serverLog}
	if broker {
		for _, name := range fileOf {
			names = append(names, name)
		}
	}
	var first error
	for _, name := range names {
		f := &file{rotated: lumberjack.Logger{
			Filename: filepath.Join(dir, name), MaxSize: limits.megabytes, MaxBackups: limits.oldFiles, LocalTime: true,
		}}
		err := f.check(time.Now())
		o.files[name], f.failing, first = f, err != nil, cmp.Or(first, err)
	}
	return first
}

// write returns a file's first error after a success; logrus prints it on stderr.
func (o *output) write(logger string, e *logrus.Entry) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	var fileErr error
	f := cmp.Or(o.files[fileOf[logger]], o.files[serverLog])
	if f != nil {
		err := f.write(o.fileFormat(logger, e), e.Time)
		if !f.failing {
			fileErr = err
		}
		if f.failing = err != nil; !f.failing && logger == Requests {
			return nil // stdout is not rotated
		}
	}
	line := o.stdoutFormat(logger, e)
	if o.journal {
		line = withPriority(line, e.Level)
	}
	_, err := o.stdout.Write(line)
	if errors.Is(err, syscall.EPIPE) { // a server outlives the reader of its output
		err = nil
	}
	return errors.Join(fileErr, err)
}

// file is a rotated log file that other processes may also append to, rename or truncate: servers
// can share one LOG_DIR, and logrotate may be set up for it.
type file struct {
	rotated lumberjack.Logger
	failing bool

	checked time.Time
	seen    os.FileInfo // at the last check
	written int64       // since then
}

const checkInterval = time.Second

func (f *file) write(line []byte, now time.Time) error {
	if f.failing || now.Sub(f.checked).Abs() >= checkInterval {
		if err := f.check(now); err != nil {
			return err
		}
	}
	n, err := f.rotated.Write(line)
	f.written += int64(n)
	return err
}

// check closes the file unless it holds exactly what this process wrote; the next write opens it
// again. A missing file is created here, since lumberjack would make it unreadable for a log
// shipper's user, and would not open it for appending.
func (f *file) check(now time.Time) error {
	path := f.rotated.Filename
	info, err := os.Stat(path)
	if err == nil && !f.failing && f.seen != nil && os.SameFile(info, f.seen) && info.Size() == f.seen.Size()+f.written {
		f.checked = now
		return nil
	}
	_ = f.rotated.Close() // nothing is buffered
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	created, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer created.Close()
	f.checked, f.written = now, 0
	f.seen, err = created.Stat()
	return err
}
