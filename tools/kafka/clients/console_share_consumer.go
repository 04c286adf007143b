package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/options"
)

var consoleShareConsumerOptions = append(cli.Pick(consoleConsumerOptions, "bootstrap-server", "command-property", "consumer-property",
	"formatter-config", "formatter-property", "help", "key-deserializer", "max-messages", "property", "timeout-ms", "topic",
	"value-deserializer", "version"), []options.Option{
	{Name: "command-config", Arity: options.One, Value: "String: config file", Doc: "Properties file with consumer configs."},
	{Name: "consumer-config", Arity: options.One, Value: "String: config file", Doc: "Old name of --command-config."},
	{Name: "enable-systest-events", Doc: "Print shutdown_complete at the end."},
	{Name: "formatter", Arity: options.One, Value: "String: class",
		Doc: "Message formatter class. Kafka's default, logging and no-op formatters are supported."},
	{Name: "group", Arity: options.One, Value: "String: share group id", Doc: "The share group. (default: console-share-consumer)"},
	{Name: "reject", Doc: "Reject each printed record instead of accepting it."},
	{Name: "reject-message-on-error", Doc: "Reject a record that cannot be deserialized, and go on."},
	{Name: "release", Doc: "Release each printed record, so that it is delivered again until it reaches the delivery limit."},
}...)

// ConsoleShareConsumer is kafka-console-share-consumer. It acknowledges a record only after it has
// written it.
func ConsoleShareConsumer(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
		Intro:   "This tool helps to read data from Kafka topics using share groups and outputs it to standard output.",
		Options: consoleShareConsumerOptions, Stdout: stdout, Stderr: &cli.SyncWriter{W: stderr}}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	if reason := checkShareConsumerArgs(cmd, set); reason != "" {
		return cmd.Usage(reason)
	}
	interrupted, restore := cli.UntilStopped()
	defer restore()

	err := shareConsume(interrupted, cmd, set)
	if bad, ok := errors.AsType[*cli.ArgumentError](err); ok {
		return cmd.Usage(bad.Error())
	}
	if set.Has("enable-systest-events") {
		fmt.Fprintln(stdout, "shutdown_complete")
	}
	switch {
	case err != nil && !errors.Is(err, cli.ErrIncomplete):
		logError(cmd, "Unknown error when running consumer", err)
		return 1
	case err != nil && cli.Strict():
		return 1
	}
	return cli.StopCode(interrupted)
}

func checkShareConsumerArgs(cmd cli.Command, set *options.Set) string {
	switch {
	case !set.Has("topic"):
		return "--topic is a required argument"
	case !set.Has("bootstrap-server"):
		return cli.MissingOption("bootstrap-server")
	case set.Has("reject") && set.Has("release"):
		return "At most one of --reject and --release may be specified."
	}
	for _, o := range cmd.Options {
		if _, err := set.Value(o.Name); err != nil && o.Arity == options.One {
			return err.Error()
		}
	}
	for _, names := range [][2]string{{"consumer-property", "command-property"}, {"consumer-config", "command-config"}, {"property", "formatter-property"}} {
		if old, current := names[0], names[1]; set.Has(old) && set.Has(current) {
			return fmt.Sprintf("Options --%s and --%s cannot be specified together.", old, current)
		} else if set.Has(old) {
			fmt.Fprintf(cmd.Stdout, "Option --%s is deprecated and will be removed in a future version. Use --%s instead.\n", old, current)
		}
	}
	return ""
}

func shareConsume(interrupted context.Context, cmd cli.Command, set *options.Set) (err error) {
	limit, badLimit := set.Int("max-messages", -1)
	timeoutMs, badTimeout := set.Int("timeout-ms", -1)
	format, badFormat := newFormatter(set)
	if err := cmp.Or(badLimit, badTimeout, badFormat); err != nil {
		return err
	}
	if format.internal != nil { // it skips records, which would be accepted unseen
		return &cli.ArgumentError{Reason: "Use kafka-console-consumer to read " + format.internal.topic + "."}
	}
	warnAll(cmd, format.warnings)
	outcome := kgo.AckAccept
	if set.Has("reject") {
		outcome = kgo.AckReject
	} else if set.Has("release") {
		outcome = kgo.AckRelease
	}
	ctx, release := cli.WhileRead(interrupted, cmd.Stdout)
	defer release()
	member, err := newShareMember(ctx, cmd, set)
	if err != nil {
		return err
	}
	processed := int64(0)
	defer func() {
		err = cmp.Or(err, member.close())
		fmt.Fprintf(cmd.Stderr, "Processed a total of %d messages\n", processed)
	}()
	for limit == -1 || processed < limit {
		const terminating = "Error processing message, terminating consumer process"
		r, err := member.next(limit-processed, timeoutMs)
		switch {
		case err != nil && interrupted.Err() != nil:
			return nil
		case err != nil && ctx.Err() != nil:
			fmt.Fprintln(cmd.Stderr, unableToWrite)
			return nil
		case errors.Is(err, context.DeadlineExceeded):
			logError(cmd, terminating, &cli.Exception{Class: "org.apache.kafka.common.errors.TimeoutException",
				Reason: fmt.Sprintf("No record arrived for %d ms", timeoutMs)})
			return nil
		case err != nil:
			logError(cmd, terminating, err)
			return cli.ErrIncomplete
		}
		processed++
		line, err := format.line(r.Record, r.deliveries)
		if err != nil {
			if !set.Has("reject-message-on-error") {
				return err
			}
			logError(cmd, "Error processing message, rejecting this message", err)
			member.ack(r.Partition, r.Offset, r.Offset, kgo.AckReject)
			continue
		}
		if _, err := cmd.Stdout.Write(line); err != nil {
			fmt.Fprintln(cmd.Stderr, unableToWrite)
			return cli.ErrIncomplete
		}
		member.ack(r.Partition, r.Offset, r.Offset, outcome)
	}
	return nil
}
