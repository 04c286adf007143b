package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/config/textfile"
	"barnabas/internal/base/logging"
	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster/requestfailure"
	"barnabas/tools/documents"
	"barnabas/tools/input/pasted"
	"barnabas/tools/native/internal/output"
)

// ClockFormat is how a time of day is shown.
const ClockFormat = time.DateTime + " MST"

// perform runs a command once, or with --watch until it is interrupted; then the last run's exit
// code counts.
func (d Spec) perform(ctx *cli.Context, format string) error {
	if err := d.Backend.applyContext(ctx); err != nil {
		return d.end(ctx, format, err)
	}
	if err := addQuickstartBrokers(ctx); err != nil {
		return d.end(ctx, format, err)
	}
	c := &Call{Context: ctx}
	release, err := d.Backend.connect(c)
	if err != nil {
		return d.end(ctx, format, err)
	}
	defer release()
	if d.ShareGroups {
		c.Cluster = c.Cluster.WithShareGroups()
	}
	interval, timeout := ctx.Duration("watch"), ctx.Duration("timeout")
	if d.MayWait && c.Waits() {
		if d.LongRunning = true; !ctx.IsSet("timeout") {
			timeout = 0
		}
	}
	once := func(parent context.Context) error {
		c.Ctx = parent
		if !d.LongRunning {
			cancel := func() {}
			defer func() { cancel() }()
			c.RestartTimeout = func() {
				cancel()
				limited, stop := context.WithTimeout(parent, timeout)
				c.Ctx, cancel = limited, stop
			}
			c.RestartTimeout()
		}
		result, err := d.Run(c)
		err = c.withNearestTopic(err)
		if result != nil {
			if err := output.Render(ctx.App.Writer, format, result, interval > 0); err != nil {
				return err
			}
		}
		return err
	}
	explain := c.withCause
	if d.Alters {
		explain = func(err error) error { return c.withUnknownOutcome(c.withCause(err)) }
	}
	if d.LongRunning {
		until, stop := signal.NotifyContext(ctx.Context, os.Interrupt, syscall.SIGTERM)
		defer stop()
		return d.end(ctx, format, explain(runWithin(until, timeout, once)))
	}
	if interval <= 0 {
		return d.end(ctx, format, explain(once(ctx.Context)))
	}
	watched, stop := signal.NotifyContext(ctx.Context, os.Interrupt, syscall.SIGTERM)
	defer stop()
	for {
		SeparateRuns(ctx.App.Writer, format)
		err := once(watched)
		if watched.Err() != nil {
			return d.end(ctx, format, exitOnly(err))
		}
		code := d.end(ctx, format, c.withCause(err))
		if errors.Is(code, WrongUsage) {
			return code
		}
		select {
		case <-time.After(interval):
		case <-watched.Done():
			return code
		}
	}
}

// runWithin interrupts a long-running command after limit, if that is positive. The context is
// cancelled as by a signal, so that the command cleans up in the same way; the result is a failure.
func runWithin(parent context.Context, limit time.Duration, run func(context.Context) error) error {
	if limit <= 0 {
		return run(parent)
	}
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	timer := time.AfterFunc(limit, cancel)
	err := run(ctx)
	if timer.Stop() {
		return err
	}
	message := fmt.Sprintf("after %s (--timeout)", phrase.Duration(limit))
	var interrupted *InterruptedError
	switch {
	case errors.As(err, &interrupted):
		message += ": " + interrupted.What
	case err != nil && exitOnly(err) == nil && !errors.Is(err, context.Canceled):
		message += ": " + err.Error()
	}
	return fmt.Errorf("%w %s", requestfailure.ErrTimedOut, message)
}

// exitOnly keeps only an error's Exit code, since being interrupted is not a failure.
func exitOnly(err error) error {
	if exit, ok := errors.AsType[Exit](err); ok {
		return exit
	}
	return nil
}

// SeparateRuns separates the runs of --watch: it clears a terminal, and otherwise prints a line
// before each table or YAML document.
func SeparateRuns(w io.Writer, format string) {
	switch {
	case format == "yaml":
		fmt.Fprintln(w, "---")
	case format == "json":
	case IsTerminal(w):
		fmt.Fprintf(w, "\x1b[H\x1b[2J%s\n\n", time.Now().Format(ClockFormat))
	default:
		fmt.Fprintf(w, "\n%s\n", time.Now().Format(ClockFormat))
	}
}

// end prints why a command failed to standard error, unless err is an Exit, and returns the exit
// code. With JSON or YAML output the error is a document.
func (d Spec) end(ctx *cli.Context, format string, err error) error {
	if err == nil {
		return nil
	}
	code := ExitOf(err)
	var exit Exit
	var usage *usageError
	switch {
	case errors.As(err, &exit):
		if notes := pasted.Notes(givenArguments(ctx)); notes != "" && exit == Failed && format == "table" {
			fmt.Fprintln(ctx.App.ErrWriter, strings.TrimPrefix(notes, "\n"))
		}
	case errors.As(err, &usage) && format == "table":
		return Refuse(ctx, err, true)
	case format == "table":
		logging.PrintError(ctx.App.ErrWriter, "barnabas: %s\n", strings.Map(output.VisibleLines, d.errorText(ctx, err, code)))
	default:
		_ = output.Render(ctx.App.ErrWriter, format, failure{documents.Version, d.errorText(ctx, err, code), int(code)}, true)
	}
	return code
}

func (d Spec) errorText(ctx *cli.Context, err error, code Exit) string {
	notes := pasted.Notes(givenArguments(ctx), ctx.String("command-config"))
	if code == Unreachable && !someBrokerResponds(err) {
		return d.Backend.noResponse(ctx, err) + notes
	}
	return textfile.Screenful(err.Error()) + notes
}

// failure is the document of an error.
type failure struct {
	Version  int    `json:"version"`
	Error    string `json:"error"`
	ExitCode int    `json:"exit_code"`
}

func (f failure) Show(w io.Writer) { fmt.Fprintln(w, f.Error) }
