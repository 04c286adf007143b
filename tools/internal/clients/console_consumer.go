package clients

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/internal/cli"
	"barnabas/tools/internal/connect"
	"barnabas/tools/options"
)

var consoleConsumerOptions = []options.Option{
	{Name: "bootstrap-server", Arity: options.One, Value: "String: server to connect to",
		Doc: "Brokers to connect to, as host:port, separated by commas. Required."},
	{Name: "command-config", Arity: options.One, Value: "String: config file", Doc: "Kafka 4's name of --consumer.config."},
	{Name: "command-property", Arity: options.Many, Value: "String: consumer_prop", Doc: "Kafka 4's name of --consumer-property."},
	{Name: "consumer-property", Arity: options.Many, Value: "String: consumer_prop", Doc: "A consumer config, as name=value."},
	{Name: "consumer.config", Arity: options.One, Value: "String: config file", Doc: "Properties file with consumer configs."},
	{Name: "enable-systest-events", Doc: "Also log lifecycle events; accepted for old scripts."},
	{Name: "formatter", Arity: options.One, Value: "String: class",
		Doc: "Message formatter class. Kafka's default, logging, no-op and share group formatters are supported."},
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
		"line.separator, headers.separator, null.literal, key.deserializer, value.deserializer, header.deserializer."},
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

func consumerClient(cmd cli.Command, set *options.Set) (*kgo.Client, error) {
	text := func(name string) string { v, _ := set.Value(name); return v }
	props, err := consumerProperties(set, "consumer.config")
	if err != nil {
		return nil, err
	}
	if set.Has("from-beginning") {
		props["auto.offset.reset"] = "earliest"
	}
	for option, name := range map[string]string{"isolation-level": "isolation.level", "group": "group.id"} {
		if v := text(option); v != "" {
			props[name] = v
		}
	}
	if set.Has("partition") {
		delete(props, "group.id")
	}
	connect.DefaultClientID(props, "console-consumer")
	opts, err := consumerOptions(props)
	if err != nil {
		return nil, err
	}
	if usesConsumerProtocol(props) {
		opts = append(opts, kgo.WithHooks(&fallbackWarning{cmd: cmd}))
	}
	topic := text("topic")
	switch {
	case set.Has("partition"):
		partition, err := cli.Int32(set, "partition", 0)
		if err != nil {
			return nil, err
		}
		offset, err := startOffset(text("offset"), set.Has("from-beginning"))
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: offset}}))
	case set.Has("topic"):
		opts = append(opts, kgo.ConsumeTopics(topic))
	default:
		topics, err := consumedTopics(text("include") + text("whitelist"))
		if err != nil {
			return nil, err
		}
		opts = append(opts, topics...)
	}
	return connect.WithWarnings(cmd, props, opts...)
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
	client, err := consumerClient(cmd, set)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	interrupted, restore := cli.UntilStopped()
	defer restore()

	printed := int64(0)
	defer commitPrinted(client)
	defer func() { fmt.Fprintf(cmd.Stderr, "Processed a total of %d messages\n", printed) }()
	for limit < 0 || printed < limit {
		ctx, cancel := interrupted, context.CancelFunc(func() {})
		if timeout >= 0 {
			ctx, cancel = context.WithTimeout(interrupted, time.Duration(timeout)*time.Millisecond)
		}
		fetches := client.PollRecords(ctx, 1000)
		cancel()
		for _, e := range fetches.Errors() {
			if !errors.Is(e.Err, context.DeadlineExceeded) && !errors.Is(e.Err, context.Canceled) {
				return 0, e.Err
			}
		}
		if interrupted.Err() != nil {
			return cli.StopCode(interrupted), nil
		}
		if fetches.NumRecords() == 0 {
			if timeout >= 0 {
				fmt.Fprintf(cmd.Stderr, "%sError processing message, terminating consumer process:  "+
					"(%s)\norg.apache.kafka.common.errors.TimeoutException\n", cmd.LogLine("ERROR"), cmd.Class)
				return 0, nil
			}
			continue
		}
		for records := fetches.RecordIter(); !records.Done() && (limit < 0 || printed < limit); {
			r := records.Next()
			line, err := format.line(r, 0)
			if line == nil && err != nil {
				if !set.Has("skip-message-on-error") {
					return 0, err
				}
				logError(cmd, "Error processing message, skipping this message", err)
			}
			if _, err := cmd.Stdout.Write(line); err != nil {
				return 1, nil // the output pipe is closed
			}
			client.MarkCommitRecords(r)
			printed++
		}
	}
	return 0, nil
}

// commitPrinted commits the offsets of the records printed so far, if the client has a group.
func commitPrinted(client *kgo.Client) {
	const timeout = 5 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_ = client.CommitMarkedOffsets(ctx) // the group has rebalanced, or reads the records again
}
