package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// stopped is the signal that stopped a command.
type stopped syscall.Signal

func (s stopped) Error() string { return fmt.Sprintf("stopped by signal %d", int(s)) }

// UntilStopped returns a context that ends at SIGINT, SIGTERM or SIGHUP, and a function that stops
// listening for them. Under nohup, SIGHUP stays ignored.
func UntilStopped() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(signals, syscall.SIGHUP)
	}
	go func() {
		select {
		case s := <-signals:
			number, _ := s.(syscall.Signal)
			cancel(stopped(number))
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		cancel(nil)
	}
}

// StopCode returns the JVM's exit code for the signal that ended ctx, or 0.
func StopCode(ctx context.Context) int {
	if s, ok := errors.AsType[stopped](context.Cause(ctx)); ok {
		const signalled = 128
		return signalled + int(s)
	}
	return 0
}
