package clients

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

var consoleConsumerOptions = []options.Option{
	{Name: "bootstrap-server", Arity: options.One, Value: "String: server to connect to",
		Doc: "Brokers to connect to, as host:port, separated by commas. Required."},
	{Name: "command-config", Arity: options.One, Value: "String: config file", Doc: "Kafka 4's name of --consumer.config."},
	{Name: "command-property", Arity: options.Many, Value: "String: consumer_prop", Doc: "Kafka 4's name of --consumer-property."},
	{Name: "consumer-property", Arity: options.Many, Value: "String: consumer_prop", Doc: "A consumer config, as name=value."},
	{Name: "consumer.config", Arity: options.One, Value: "String: config file", Doc: "Properties file with consumer configs."},
	{Name: "enable-systest-events", Doc: "Print shutdown_complete at the end."},
	{Name: "formatter", Arity: options.One, Value: "String: class",
		Doc: "Message formatter class. The formatters that ship with Kafka are supported."},
	{Name: "formatter-config", Arity: options.One, Value: "String: config file", Doc: "Properties file for the formatter."},
	{Name: "formatter-property", Arity: options.Many, Value: "String: prop", Doc: "Kafka 4's name of --property."},
	{Name: "from-beginning", Doc: "Begin with the oldest record when there is no committed offset."},
	{Name: "group", Arity: options.One, Value: "String: consumer group id", Doc: "Consume as a member of this group."},
	{Name: "help", Doc: "Print this text."},
	{Name: "include", Arity: options.One, Value: "String: Java regex (String)", Doc: "A regular expression for the topics."},
	{Name: "isolation-level", Arity: options.One, Value: "String",
		Doc: "read_committed leaves records of open and aborted transactions out. (default: read_uncommitted)"},
	{Name: "key-deserializer", Arity: options.One, Value: "String: deserializer for key",
		Doc: "Deserializer class for keys. Kafka's string, byte and number deserializers are supported."},
	{Name: "max-messages", Arity: options.One, Value: "Integer: num_messages", Doc: "Stop after that many records."},
	{Name: "offset", Arity: options.One, Value: "String: consume offset",
		Doc: "With --partition: where to begin: a number, earliest, or latest. (default: latest)"},
	{Name: "partition", Arity: options.One, Value: "Integer: partition", Doc: "Consume this partition only."},
	{Name: "property", Arity: options.Many, Value: "String: prop", Doc: "A formatter property, as name=value: " +
		"print.timestamp, print.key, print.offset, print.delivery, print.epoch, print.partition, print.headers, print.value, key.separator, " +
		"line.separator, headers.separator, null.literal, key.deserializer, value.deserializer, headers.deserializer."},
	{Name: "skip-message-on-error", Doc: "Go on after a record that cannot be printed."},
	{Name: "timeout-ms", Arity: options.One, Value: "Integer: timeout_ms", Doc: "Stop if no record arrives for this many milliseconds."},
	{Name: "topic", Arity: options.One, Value: "String: topic", Doc: "The topic."},
	{Name: "value-deserializer", Arity: options.One, Value: "String: deserializer for values", Doc: "Deserializer class for values."},
	{Name: "version", Doc: "Print the version."},
	{Name: "whitelist", Arity: options.One, Value: "String: whitelist", Doc: "Old name of --include."},
}

// ConsoleConsumer is kafka-console-consumer: it prints one record per line. Without --group,
// Kafka's tool joins a group with a random name; this one reads all partitions without a group.
func ConsoleConsumer(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	stderr = &cli.SyncWriter{W: stderr}
	cmd := cli.Command{Class: "kafka.tools.ConsoleConsumer$",
		Intro:   "This tool helps to read data from Kafka topics and outputs it to standard output.",
		Options: consoleConsumerOptions, Stdout: stdout, Stderr: stderr}
	if cli.Compat39() {
		cmd.Class = "org.apache.kafka.tools.consumer.ConsoleConsumer"
	}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	if reason := checkConsumerArgs(set); reason != "" {
		return cmd.Usage(reason)
	}
	code, err := consoleConsume(cmd, set)
	if set.Has("enable-systest-events") {
		fmt.Fprintln(stdout, "shutdown_complete")
	}
	if err != nil {
		logError(cmd, "Unknown error when running consumer", err)
		return 1
	}
	return code
}

func logError(cmd cli.Command, what string, err error) {
	fmt.Fprintf(cmd.Stderr, "%s%s:  (%s)\n%s: %s\n", cmd.LogLine("ERROR"), what, cmd.Class, cli.ExceptionClass(err), err)
}

func checkConsumerArgs(set *options.Set) string {
	if cli.Given(set, "topic", "include", "whitelist") != 1 {
		if cli.Compat39() {
			return "Exactly one of --include/--topic is required. "
		}
		return "Exactly one of whitelist/topic is required."
	}
	if !set.Has("bootstrap-server") {
		return cli.MissingOption("bootstrap-server")
	}
	for _, names := range [][]string{{"consumer.config", "command-config"}, {"consumer-property", "command-property"}, {"property", "formatter-property"}} {
		if reason := cli.AtMostOne(set, names); reason != "" {
			return reason
		}
	}
	if set.Has("partition") && !set.Has("topic") {
		return "The topic is required when partition is specified."
	}
	if set.Has("offset") && !set.Has("partition") {
		return "The partition is required when offset is specified."
	}
	if set.Has("from-beginning") && set.Has("offset") {
		return "Options from-beginning and offset cannot be specified together."
	}
	if set.Has("partition") && set.Has("group") {
		return "Options group and partition cannot be specified together."
	}
	if text, err := set.Value("offset"); err == nil {
		if _, err := startOffset(text, false); err != nil {
			return err.Error()
		}
	}
	return ""
}

// consumerProperties returns the client config. fileOption is the old name of --command-config.
func consumerProperties(set *options.Set, fileOption string) (map[string]string, error) {
	from := connect.Options{Servers: []string{"bootstrap-server"}, File: fileOption, Single: "consumer-property"}
	if set.Has("command-config") {
		from.File = "command-config"
	}
	if set.Has("command-property") {
		from.Single = "command-property"
	}
	props, err := from.Properties(set)
	if err != nil {
		return nil, err
	}
	// otherwise an empty --group would commit offsets for the group in the config file
	group, _ := set.Value("group")
	if id, there := props["group.id"]; there && set.Has("group") && id != group {
		return nil, &cli.ArgumentError{Reason: fmt.Sprintf("The group ids provided in different places "+
			"(directly using '--group', via '--consumer-property', or via '--%s') do not match. "+
			"Detected group ids: '%s', '%s'", fileOption, group, id)}
	}
	return props, nil
}

// startOffset reads --offset. A negative number is refused, as by Kafka's tool.
func startOffset(text string, fromBeginning bool) (kgo.Offset, error) {
	switch {
	case strings.EqualFold(text, "earliest"), text == "" && fromBeginning:
		return kgo.NewOffset().AtStart(), nil
	case strings.EqualFold(text, "latest"), text == "":
		return kgo.NewOffset().AtEnd(), nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return kgo.Offset{}, &cli.ArgumentError{Reason: fmt.Sprintf("The provided offset value '%s' is incorrect. "+
			"Valid values are 'earliest', 'latest', or a non-negative long.", text)}
	}
	return kgo.NewOffset().At(n), nil
}

func consoleConsume(cmd cli.Command, set *options.Set) (int, error) {
	limit, err := set.Int("max-messages", -1)
	if err != nil {
		return 0, err
	}
	timeout, err := set.Int("timeout-ms", -1)
	if err != nil {
		return 0, err
	}
	format, err := newFormatter(set)
	if err != nil {
		return 0, err
	}
	warnAll(cmd, format.warnings)
	idle := time.Duration(min(timeout, math.MaxInt32)) * time.Millisecond
	source, err := newConsoleSource(cmd, set, idle)
	if err != nil {
		return 0, err
	}
	interrupted, restore := cli.UntilStopped()
	defer restore()
	if err := source.open(); err != nil {
		return 0, err
	}
	defer func() { source.close() }()
	p := consolePrinter{cmd: cmd, source: source, format: format, limit: limit, skipErrors: set.Has("skip-message-on-error")}
	defer func() { fmt.Fprintf(cmd.Stderr, "Processed a total of %d messages\n", p.printed) }()
	err = p.run(interrupted, idle)
	switch {
	case cli.IsClosedPipe(err):
		source.forgetPositions() // nobody has read the records that were in the pipe
		fmt.Fprintln(cmd.Stderr, unableToWrite)
	case errors.Is(err, errIdle):
		fmt.Fprintf(cmd.Stderr, "%sError processing message, terminating consumer process:  "+
			"(%s)\norg.apache.kafka.common.errors.TimeoutException\n", cmd.LogLine("ERROR"), cmd.Class)
	case err != nil:
		return 0, err
	}
	return cli.StopCode(interrupted), nil
}

const unableToWrite = "Unable to write to standard out, closing consumer."

var errIdle = errors.New("no record has arrived within --timeout-ms")

// consolePrinter prints the records of a source.
type consolePrinter struct {
	cmd        cli.Command
	source     *consoleSource
	format     *formatter
	skipErrors bool
	limit      int64 // negative: none
	printed    int64
}

func (p *consolePrinter) done() bool { return p.limit >= 0 && p.printed >= p.limit }

// run prints until the limit, a signal or an error. It waits for a record as long as idle, unless
// that is negative.
func (p *consolePrinter) run(interrupted context.Context, idle time.Duration) error {
	read, release := cli.WhileRead(interrupted, p.cmd.Stdout)
	defer release()
	for lastRecord := time.Now(); !p.done(); {
		ctx, cancel := read, context.CancelFunc(func() {})
		if idle >= 0 {
			ctx, cancel = context.WithDeadline(read, lastRecord.Add(idle))
		}
		before := p.printed
		err := p.printNext(ctx, interrupted)
		late := ctx.Err() != nil
		cancel()
		switch {
		case err != nil || interrupted.Err() != nil || p.done():
			return err
		case read.Err() != nil:
			return syscall.EPIPE
		case p.printed > before:
			lastRecord = time.Now()
		case late:
			return errIdle
		}
	}
	return nil
}

// printNext prints the records of one poll.
func (p *consolePrinter) printNext(ctx, interrupted context.Context) error {
	fetches, err := p.source.poll(ctx)
	if err != nil {
		return err
	}
	for records := fetches.RecordIter(); !records.Done() && interrupted.Err() == nil; {
		r := records.Next()
		if p.done() && !r.Attrs.IsControl() {
			return nil
		}
		if err := p.source.deliver(r, p.print); err != nil {
			return err
		}
	}
	return p.source.followRecreated(ctx, fetches)
}

func (p *consolePrinter) print(r *kgo.Record) error {
	if r.Attrs.IsControl() {
		return nil
	}
	line, err := p.format.line(r, 0)
	if line == nil && err != nil {
		if !p.skipErrors {
			return err
		}
		logError(p.cmd, "Error processing message, skipping this message", err)
	}
	if _, err := p.cmd.Stdout.Write(line); err != nil {
		return fmt.Errorf("Unable to write to standard out: %w", err)
	}
	p.printed++
	return nil
}

const commitTimeout = 5 * time.Second

// commitPrinted commits the marked offsets, if the client has a group.
func commitPrinted(client *kgo.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), commitTimeout)
	defer cancel()
	_ = client.CommitMarkedOffsets(ctx) // the group has rebalanced, or reads the records again
}
