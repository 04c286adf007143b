package watchdog

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/app/node"
	"barnabas/config"
	"barnabas/internal/base/wait"
	"barnabas/zkstate"
)

const retryBackoff = 200 * time.Millisecond // while ZooKeeper is unreachable

// Run is the watchdog process: it waits for the end of pipe, then closes the broker's session.
func Run(pipe io.Reader) error {
	// These are meant for the broker, whose shutdown may take a while.
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	signal.Ignore(syscall.SIGPIPE)
	debug.SetGCPercent(20)
	last, err := readLast(pipe)
	if err != nil {
		return err
	}
	return last.closeSession()
}

// readLast reads until the broker exits, and returns the last complete message.
func readLast(pipe io.Reader) (last message, err error) {
	lines := bufio.NewReader(pipe)
	for {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) { // a truncated line is ignored
			return last, nil
		}
		if err != nil {
			return last, err
		}
		last = message{}
		if err := json.Unmarshal(line, &last); err != nil {
			return last, fmt.Errorf("session watchdog: invalid message from the broker: %w", err)
		}
	}
}

// closeSession closes the session. It retries for at most the session timeout.
func (m message) closeSession() error {
	if m.Session == 0 {
		return nil
	}
	v, err := config.New(m.Configs)
	if err != nil {
		return err
	}
	log := logrus.New()
	log.SetOutput(io.Discard)
	cfg, err := node.ZooKeeperConfig(v, logrus.NewEntry(log))
	if err != nil {
		return err
	}
	zk, err := zkstate.Connect(cfg)
	if err != nil {
		return err
	}
	defer zk.Close()
	ctx, cancel := context.WithTimeout(context.Background(), cfg.SessionTimeout)
	defer cancel()
	for {
		_, err := zk.EndSession(ctx, zkstate.SessionKey{ID: m.Session, Password: m.Password})
		if err == nil {
			return nil
		}
		if !wait.For(ctx, retryBackoff) {
			return err
		}
	}
}
