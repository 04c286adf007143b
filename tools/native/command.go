package native

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/internal/base/logging"
	"barnabas/internal/base/pasted"
	"barnabas/internal/base/units/unitflags"
	"barnabas/internal/diagnose/requestfailure"
	"barnabas/internal/diagnose/warning"
	"barnabas/internal/documents"
	"barnabas/internal/documents/quickstartfile"
	"barnabas/textfile"
	"barnabas/tools"
	"barnabas/tools/internal/throttle"
	"barnabas/tools/spelling"
)

const (
	category    = "Native tools"
	clockFormat = time.DateTime + " MST"
)

// Commands returns the native top-level commands. See also BrokerCommands.
func Commands() []*cli.Command {
	return []*cli.Command{
		parent("topic", "list, describe, create, alter, delete and undelete topics", topicList(), topicDescribe(),
			topicCreate(), topicAlter(), topicFactor(), topicDelete(), topicDeleted(), topicUndelete(), topicPurge(), topicDeleteRecords(),
			topicUnused()),
		parent("group", "list, describe, reset and delete consumer groups and share groups", groupList(),
			groupDescribe(), groupReset(), groupDelete(), groupDeleteOffsets(), groupDeadLetters(), groupRedrive(), groupHandback()),
		parent("client", "list and describe the clients of the brokers", clientList(), clientDescribe()),
		planCommand(), reassignCommand(), consumeCommand(), produceCommand(), configCommand(), electCommand(),
		aclCommand(), quotaCommand(), userCommand(),
		disk(), topCommand(), healthCommand(), doctorCommand(),
		mirrorCommand(), zkCommand(), logCommand(), unreferencedCommand(), contextCommand(), completionCommand(),
	}
}

// call is one run of a command.
type call struct {
	*cli.Context
	ctx     context.Context  // ends at the timeout or, for a long-running command, on a signal
	cluster *cluster.Cluster // set if the backend is the brokers
	client  *kgo.Client      // that of cluster
	tree    *zkTree          // set if the backend is ZooKeeper

	throttles *throttle.Record // see throttleRecord
	warnings  warning.List     // see validated
	// restartTimeout gives ctx the whole timeout again. It is nil for a long-running command.
	restartTimeout func()
}

// emit prints one document of a long-running command's stream.
func (c *call) emit(d document) error { return render(c.App.Writer, c.String("output"), d, true) }

// note prints a progress message to standard error.
func (c *call) note(format string, args ...any) {
	fmt.Fprintln(c.App.ErrWriter, strings.Map(visibleLines, fmt.Sprintf(format, args...)))
}

func (c *call) values(option string) []string { return *c.Generic(option).(*Repeated) }

// command declares a leaf command.
type command struct {
	name, usage      string
	arguments        string // as the help shows them
	minArgs, maxArgs int    // the number of arguments; -1 is no maximum
	help             string
	formats          []string // of -o; nil: table, json and yaml
	flags            []cli.Flag
	watchable        bool          // has --watch
	alters           bool          // has --dry-run
	risky            bool          // needs confirmation or --yes
	warns            bool          // asks at a terminal if records or access are at stake
	yesUsage         string        // the help of --yes, if neither risky nor warns describes it
	mayWait          bool          // is long-running with --wait or --throttle
	longRunning      bool          // has no default timeout: runs until it is done or interrupted
	timeout          time.Duration // the default of --timeout, if it is not the usual one
	shareGroups      bool          // treats share groups like other groups
	backend          backend
	run              func(c *call) (document, error)
}

// backend is what a command reads from or changes.
type backend int8

const (
	brokers    backend = iota
	zooKeeper          // for znodes
	localFiles         // no connection
)

func parent(name, usage string, children ...*cli.Command) *cli.Command {
	return &cli.Command{Name: name, Usage: usage, Category: category, Subcommands: children, HideHelpCommand: true, OnUsageError: refuse,
		Action: func(ctx *cli.Context) error {
			var names []string
			for _, c := range children {
				names = append(names, c.Name)
			}
			word := ctx.Args().First()
			if word == "" {
				return refuse(ctx, wrongUsage("expected one of: %s", strings.Join(names, ", ")), true)
			}
			meant := ""
			if like := spelling.Closest(word, names); like != nil {
				meant = fmt.Sprintf(" (did you mean %s?)", like[0])
			}
			return refuse(ctx, wrongUsage("%q is not one of %s%s", word, strings.Join(names, ", "), meant), true)
		}}
}

const (
	defaultServer    = quickstartfile.DefaultServer
	defaultZooKeeper = "127.0.0.1:2181"
)

// flags returns the connection flags.
func (a backend) flags() []cli.Flag {
	switch a {
	case zooKeeper:
		return []cli.Flag{
			&cli.StringFlag{Name: "zookeeper", Value: defaultZooKeeper, EnvVars: []string{"BARNABAS_ZOOKEEPER"},
				Usage: "ZooKeeper connect string, as `HOST:PORT[,HOST:PORT...][/CHROOT]`"},
			&cli.StringFlag{Name: "zk-tls-config-file", Usage: "property `FILE` with zookeeper.ssl.* for TLS to ZooKeeper"},
		}
	case localFiles:
		return nil
	}
	return []cli.Flag{
		&cli.StringFlag{Name: "bootstrap-server", Value: defaultServer,
			EnvVars: []string{"BARNABAS_BOOTSTRAP"}, Usage: "bootstrap brokers, as `HOST:PORT[,HOST:PORT...]`"},
		&cli.StringFlag{Name: "command-config", EnvVars: []string{"BARNABAS_COMMAND_CONFIG"},
			Usage: "property `FILE` with client configs, such as security.protocol"},
	}
}

// connect creates the call's client, which release closes. The client connects on its first
// request.
func (a backend) connect(c *call) (release func(), err error) {
	switch a {
	case zooKeeper:
		c.tree = &zkTree{servers: c.String("zookeeper"), tlsFile: c.String("zk-tls-config-file"), within: min(c.Duration("timeout"), maxConnectTime)}
		return c.tree.close, nil
	case localFiles:
		return func() {}, nil
	}
	// The client tries a hung broker twice before it tries another.
	const perRequest, perRetry = 4 * time.Second, 25 * time.Second
	client, err := tools.Connect(c.String("bootstrap-server"), c.String("command-config"),
		"barnabas", kgo.RequestTimeoutOverhead(perRequest), kgo.RetryTimeout(perRetry))
	if err != nil {
		return nil, err
	}
	c.cluster, c.client = cluster.New(client), client
	return client.Close, nil
}

// noResponse is the error message for an unreachable backend.
func (a backend) noResponse(ctx *cli.Context, err error) string {
	if a == zooKeeper {
		return fmt.Sprintf("no response from ZooKeeper at %s: %v", ctx.String("zookeeper"), err)
	}
	return fmt.Sprintf("no response from the brokers at %s: %v", ctx.String("bootstrap-server"), err)
}

func (d command) build() *cli.Command {
	formats := formats
	if d.formats != nil {
		formats = d.formats
	}
	flags := slices.Concat(d.flags, []cli.Flag{
		&cli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "table", Usage: "output format: " + strings.Join(formats, ", ")},
	}, d.backend.flags(), d.backend.contextFlags())
	timeout := timeoutFlag(d.longRunning)
	if d.timeout > 0 {
		timeout.Value, timeout.DefaultText = d.timeout, cluster.FormatDuration(d.timeout)
	}
	if d.mayWait {
		timeout.DefaultText = cluster.FormatDuration(timeout.Value) + ", or no limit if it waits"
	}
	flags = append(flags, timeout, d.yesFlag())
	if d.watchable {
		flags = append(flags, &cli.DurationFlag{Name: "watch", DefaultText: "once",
			Usage: "repeat every `INTERVAL` until interrupted (2s if no interval follows)"})
	}
	if d.alters {
		flags = append(flags, &cli.BoolFlag{Name: "dry-run", Usage: "show what would be done, and change nothing"})
	}
	return &cli.Command{Name: d.name, Usage: d.usage, ArgsUsage: d.arguments, Description: strings.TrimSpace(d.help) +
		"\n\n" + exitCodes, Flags: unitflags.WithUnits(flags), HideHelpCommand: true, OnUsageError: refuse,
		Action: func(ctx *cli.Context) error {
			format := ctx.String("output")
			switch n := ctx.NArg(); {
			case !slices.Contains(formats, format):
				return refuse(ctx, wrongUsage("-o %s is not one of %s", format, strings.Join(formats, ", ")), true)
			case n < d.minArgs, d.maxArgs >= 0 && n > d.maxArgs:
				return refuse(ctx, wrongUsage("takes %s", d.argumentsText()), true)
			}
			return d.perform(ctx, strings.TrimSuffix(format, "-rows"))
		}}
}

// argumentsText describes the arguments that a command takes.
func (d command) argumentsText() string {
	if d.maxArgs == 0 {
		return "no arguments"
	}
	return "the arguments " + d.arguments
}

// perform runs a command once, or with --watch until it is interrupted; then the last run's exit
// code counts.
func (d command) perform(ctx *cli.Context, format string) error {
	if err := d.backend.applyContext(ctx); err != nil {
		return d.end(ctx, format, err)
	}
	if err := addQuickstartBrokers(ctx); err != nil {
		return d.end(ctx, format, err)
	}
	c := &call{Context: ctx}
	release, err := d.backend.connect(c)
	if err != nil {
		return d.end(ctx, format, err)
	}
	defer release()
	if d.shareGroups {
		c.cluster = c.cluster.WithShareGroups()
	}
	interval, timeout := ctx.Duration("watch"), ctx.Duration("timeout")
	if d.mayWait && c.waits() {
		if d.longRunning = true; !ctx.IsSet("timeout") {
			timeout = 0
		}
	}
	once := func(parent context.Context) error {
		c.ctx = parent
		if !d.longRunning {
			cancel := func() {}
			defer func() { cancel() }()
			c.restartTimeout = func() {
				cancel()
				limited, stop := context.WithTimeout(parent, timeout)
				c.ctx, cancel = limited, stop
			}
			c.restartTimeout()
		}
		result, err := d.run(c)
		err = c.withNearestTopic(err)
		if result != nil {
			if err := render(ctx.App.Writer, format, result, interval > 0); err != nil {
				return err
			}
		}
		return err
	}
	explain := c.withCause
	if d.alters {
		explain = func(err error) error { return c.withUnknownOutcome(c.withCause(err)) }
	}
	if d.longRunning {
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
		separateRuns(ctx.App.Writer, format)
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
	message := fmt.Sprintf("after %s (--timeout)", cluster.FormatDuration(limit))
	var interrupted *errInterrupted
	switch {
	case errors.As(err, &interrupted):
		message += ": " + interrupted.what
	case err != nil && exitOnly(err) == nil && !errors.Is(err, context.Canceled):
		message += ": " + err.Error()
	}
	return fmt.Errorf("%w %s", requestfailure.ErrTimedOut, message)
}

// exitOnly keeps only an error's Exit code, since being interrupted is not a failure.
func exitOnly(err error) error {
	var exit Exit
	if errors.As(err, &exit) {
		return exit
	}
	return nil
}

// separateRuns separates the runs of --watch: it clears a terminal, and otherwise prints a line
// before each table or YAML document.
func separateRuns(w io.Writer, format string) {
	switch {
	case format == "yaml":
		fmt.Fprintln(w, "---")
	case format == "json":
	case isTerminal(w):
		fmt.Fprintf(w, "\x1b[H\x1b[2J%s\n\n", time.Now().Format(clockFormat))
	default:
		fmt.Fprintf(w, "\n%s\n", time.Now().Format(clockFormat))
	}
}

// end prints why a command failed to standard error, unless err is an Exit, and returns the exit
// code. With JSON or YAML output the error is a document.
func (d command) end(ctx *cli.Context, format string, err error) error {
	if err == nil {
		return nil
	}
	code := exitOf(err)
	var exit Exit
	var usage *usageError
	switch {
	case errors.As(err, &exit):
		if notes := pasted.Notes(givenArguments(ctx)); notes != "" && exit == Failed && format == "table" {
			fmt.Fprintln(ctx.App.ErrWriter, strings.TrimPrefix(notes, "\n"))
		}
	case errors.As(err, &usage) && format == "table":
		return refuse(ctx, err, true)
	case format == "table":
		logging.PrintError(ctx.App.ErrWriter, "barnabas: %s\n", strings.Map(visibleLines, d.errorText(ctx, err, code)))
	default:
		_ = render(ctx.App.ErrWriter, format, failure{documents.Version, d.errorText(ctx, err, code), int(code)}, true)
	}
	return code
}

func (d command) errorText(ctx *cli.Context, err error, code Exit) string {
	notes := pasted.Notes(givenArguments(ctx), ctx.String("command-config"))
	if code == Unreachable && !someBrokerResponds(err) {
		return d.backend.noResponse(ctx, err) + notes
	}
	return textfile.Screenful(err.Error()) + notes
}

// failure is the document of an error.
type failure struct {
	Version  int    `json:"version"`
	Error    string `json:"error"`
	ExitCode int    `json:"exit_code"`
}

func (f failure) show(w io.Writer) { fmt.Fprintln(w, f.Error) }
