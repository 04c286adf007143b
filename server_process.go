package main

import (
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/sirupsen/logrus"

	"barnabas/internal/memlimit"
)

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
