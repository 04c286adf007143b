package cli

import (
	"context"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"

	"github.com/sirupsen/logrus"

	"barnabas/config"
	"barnabas/internal/base/logging"
	"barnabas/internal/host/limits"
)

// processLoggers are made once, so that all logs of a process share levels and files.
var processLoggers struct {
	sync.Once
	*logging.Tree
}

// newLog logs to standard output, at BARNABAS_LOG_LEVEL or else at the level of the first call.
func newLog(level logrus.Level) *logrus.Entry {
	processLoggers.Do(func() {
		processLoggers.Tree = logging.New(os.Stdout, level)
		processLoggers.Configure(os.Getenv)
	})
	return processLoggers.Entry()
}

// newQuietLog is newLog for the quickstart, where info lines would bury the banner. Its console
// shows the audit log.
func newQuietLog() *logrus.Entry {
	log := newLog(logrus.WarnLevel)
	if !strings.Contains(os.Getenv("BARNABAS_LOG_LEVEL"), logging.Audit) {
		processLoggers.Unset(logging.Audit)
	}
	return log
}

// newServerLog is newLog for a broker or ZooKeeper, which also writes the files of LOG_DIR.
func newServerLog(kind serverKind) *logrus.Entry {
	log := newLog(logrus.InfoLevel)
	serverFiles.Do(func() {
		processLoggers.OpenFiles(os.Getenv, kind == brokerKind)
		if file := config.JavaProperty(config.ServerJavaOptions(), "log4j.configuration"); file != "" {
			log.Warnf("The log4j config %s is not read; set LOG_DIR for log files and BARNABAS_LOG_LEVEL for levels", file)
		}
	})
	return log
}

var serverFiles sync.Once

// newContainerLog is newLog with the levels of the images' variables. The files of LOG_DIR are
// opened later, when the process has become the owner of its data.
func newContainerLog(prefix string) (*logrus.Entry, error) {
	log := newLog(logrus.InfoLevel)
	return log, processLoggers.SetImageLevels(prefix, os.Getenv)
}

// logFailure puts the error that ends a server into server.log: its stderr may be discarded.
func logFailure(log *logrus.Entry, err error) error {
	if err != nil && os.Getenv("LOG_DIR") != "" {
		log.Errorf("Exiting after an error: %v", err)
	}
	return err
}

// serverCommands run a server in this process. Kafka's start scripts execute one of them.
var serverCommands = []string{"broker", "zookeeper", "quickstart", "container", "console"}

// runAsServer prepares the process of a server: it outlives the reader of its output, and stays
// within its cgroup's memory. Native commands do not call it, so that they end quietly in a pipe.
func runAsServer(log *logrus.Entry) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // child processes would inherit Ignore
	limits.Follow(log)
	limits.ReleaseWhenQuiet()
}

// stdinClosed discards standard input, and returns a channel that is closed at its end.
func stdinClosed() <-chan struct{} {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	return closed
}

// stopContext returns a context that ends on SIGINT, SIGTERM or SIGHUP (except under nohup), or
// when one of failures is closed. Call it before telling the user to press Ctrl-C. After restore, a
// second signal ends the process at once.
func stopContext(failures ...<-chan struct{}) (ctx context.Context, restore context.CancelFunc) {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, restore = signal.NotifyContext(context.Background(), signals...)
	cancelOnFailure(ctx, restore, failures...)
	return ctx, restore
}

// cancelOnFailure calls cancel when one of failures is closed, unless ctx ends first.
func cancelOnFailure(ctx context.Context, cancel context.CancelFunc, failures ...<-chan struct{}) {
	for _, failed := range failures {
		go func() {
			select {
			case <-failed:
				cancel()
			case <-ctx.Done():
			}
		}()
	}
}
