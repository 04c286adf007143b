package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/sirupsen/logrus"

	"barnabas/internal/memlimit"
)

// logTimeFormat ends in the zone: Z, or an offset such as +01:00.
const logTimeFormat = "2006-01-02 15:04:05.000Z07:00"

// newLog logs to standard output, at BARNABAS_LOG_LEVEL or else at level.
func newLog(level logrus.Level) *logrus.Entry {
	log := logrus.New()
	log.SetOutput(os.Stdout)
	log.SetFormatter(&logrus.TextFormatter{FullTimestamp: true, TimestampFormat: logTimeFormat, DisableColors: true})
	if name := os.Getenv("BARNABAS_LOG_LEVEL"); name == "" {
		log.SetLevel(level)
	} else if configured, err := logrus.ParseLevel(name); err == nil {
		log.SetLevel(configured)
	}
	return logrus.NewEntry(log)
}

// runAsServer prepares the process of a server: it outlives the reader of its output, and stays
// within its cgroup's memory. Tools do not call it, so that they end quietly in a pipe.
func runAsServer(log *logrus.Entry) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // child processes would inherit Ignore
	log.Logger.SetOutput(dropWhenClosed{log.Logger.Out})
	memlimit.Follow(log)
}

// dropWhenClosed discards writes to a closed pipe; logrus would report each one on stderr.
type dropWhenClosed struct{ io.Writer }

func (w dropWhenClosed) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if errors.Is(err, syscall.EPIPE) {
		return len(p), nil
	}
	return n, err
}

// stopContext returns a context that ends on SIGINT, SIGTERM or SIGHUP (except under nohup), or when
// one of failures is closed. Call it before telling the user to press Ctrl-C. After restore, a
// second signal ends the process at once.
func stopContext(failures ...<-chan struct{}) (ctx context.Context, restore context.CancelFunc) {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, restore = signal.NotifyContext(context.Background(), signals...)
	for _, failed := range failures {
		go func() {
			select {
			case <-failed:
				restore()
			case <-ctx.Done():
			}
		}()
	}
	return ctx, restore
}
