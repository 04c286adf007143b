package clients

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/config/textfile"
	"barnabas/internal/base/wait"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

var consoleProducerOptions = []options.Option{
	{Name: "batch-size", Arity: options.One, Value: "Integer: size", Doc: "Batch size in bytes (batch.size). A value below 16384 is a number of records as in Kafka 2.8, " +
		"and has no effect, unless BARNABAS_COMPAT is 3.9. (default: 16384, or up to 1 MiB with idempotence)"},
	{Name: "bootstrap-server", Arity: options.One, Value: "String: server to connect to",
		Doc: "Brokers to connect to, as host:port, separated by commas. Required unless --broker-list is given."},
	{Name: "broker-list", Arity: options.One, Value: "String: broker-list", Doc: "Old name of --bootstrap-server."},
	{Name: "compression-codec", Arity: options.Maybe, Value: "String: compression-codec", Doc: "none, gzip, snappy, lz4 or zstd; gzip when no value follows."},
	{Name: "help", Doc: "Print this text."},
	{Name: "line-reader", Arity: options.One, Value: "String: reader_class", Doc: "Line reader class. Only Kafka's default reader is supported."},
	{Name: "max-block-ms", Arity: options.One, Value: "Long: max block on send",
		Doc: "Milliseconds that a send may wait for metadata or buffer memory (max.block.ms). (default: 60000)"},
	{Name: "max-memory-bytes", Arity: options.One, Value: "Long: total memory in bytes",
		Doc: "Buffer memory for unsent records, in bytes. (default: 33554432)"},
	{Name: "max-partition-memory-bytes", Arity: options.One, Value: "Long: memory in bytes per partition", Doc: "Batch size in bytes; overrides --batch-size."},
	{Name: "message-send-max-retries", Arity: options.One, Value: "Integer", Doc: "Number of retries of a failed send. (default: 3)"},
	{Name: "metadata-expiry-ms", Arity: options.One, Value: "Long: metadata expiration interval",
		Doc: "Age at which metadata is fetched again. (default: 300000)"},
	{Name: "producer-property", Arity: options.Many, Value: "String: producer_prop", Doc: "A producer config, as name=value."},
	{Name: "producer.config", Arity: options.One, Value: "String: config file", Doc: "Properties file with producer configs."},
	{Name: "property", Arity: options.Many, Value: "String: prop", Doc: "A line reader property, as name=value: parse.key, " +
		"key.separator, ignore.error, parse.headers, headers.delimiter, headers.separator, headers.key.separator, null.marker."},
	{Name: "reader-config", Arity: options.One, Value: "String: config file", Doc: "Properties file for the line reader."},
	{Name: "request-required-acks", Arity: options.One, Value: "String: request required acks",
		Doc: "Acknowledgements to wait for: 0, 1 or -1 (all). (default: -1)"},
	{Name: "request-timeout-ms", Arity: options.One, Value: "Integer: request timeout ms",
		Doc: "Timeout of a produce request, in milliseconds. (default: 1500)"},
	{Name: "retry-backoff-ms", Arity: options.One, Value: "Long", Doc: "Backoff before a retry, in milliseconds. (default: 100)"},
	{Name: "socket-buffer-size", Arity: options.One, Value: "Integer: size", Doc: "Has no effect; the operating system's default applies."},
	{Name: "sync", Doc: "Send one record at a time, and stop at the first that fails."},
	{Name: "timeout", Arity: options.One, Value: "Long: timeout_ms",
		Doc: "Milliseconds to wait for more records before a batch is sent (linger.ms). (default: 1000)"},
	{Name: "topic", Arity: options.One, Value: "String: topic", Doc: "The topic. Required."},
	{Name: "version", Doc: "Print the version."},
}

// ConsoleProducer is kafka-console-producer: lines of standard input become records.
func ConsoleProducer(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	stderr = &cli.SyncWriter{W: stderr}
	cmd := cli.Command{Class: "kafka.tools.ConsoleProducer$",
		Intro:   "This tool helps to read data from standard input and publish it to Kafka.",
		Options: consoleProducerOptions, Required: []string{"topic"}, Stdout: stdout, Stderr: stderr}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	if !set.Has("bootstrap-server") && !set.Has("broker-list") {
		return cmd.Usage(cli.MissingOption("bootstrap-server"))
	}
	ctx, restore := cli.UntilStopped()
	defer restore()
	context.AfterFunc(ctx, restore) // a second signal does not wait for brokers
	var named *cli.Exception
	switch err := consoleProduce(ctx, cmd, set, stdin); {
	case errors.As(err, &named):
		fmt.Fprint(stderr, cli.StackTrace(err))
		return 1
	case errors.Is(err, cli.ErrIncomplete) && !cli.Lenient():
		return 1
	case err != nil && !errors.Is(err, cli.ErrIncomplete):
		fmt.Fprintf(stderr, "%s: %s\n", "org.apache.kafka.common.KafkaException", err)
		return 1
	}
	return cli.StopCode(ctx)
}

// consoleProduce sends lines until the input or the context ends. Complete lines already read are
// still sent; with --sync, only the one in flight.
func consoleProduce(ctx context.Context, cmd cli.Command, set *options.Set, stdin io.Reader) error {
	reader, err := newLineReader(set)
	if err != nil {
		return err
	}
	if reader.parseHeaders && reader.headersSeparator.pattern == nil {
		cmd.Warn("The property 'headers.separator' is taken as text, because it is not a regular expression that can separate headers.")
	}
	if class, _ := set.Value("line-reader"); class != "" && !strings.HasSuffix(class, "LineMessageReader") {
		cmd.Warn("The option --line-reader is ignored: " + noClasses + ", so Kafka's default reader applies instead of " + class + ".")
	}
	producer, err := newConsoleProducer(cmd, set)
	if err != nil {
		return err
	}
	defer producer.Close()

	prompt := func() {}
	if file, ok := stdin.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
			prompt = func() { fmt.Fprint(cmd.Stdout, ">") }
		}
	}
	var failures sendFailures
	var results atomic.Int64
	sending, abandon := untilStalled(ctx, &results)
	defer abandon()
	report := func(r *kgo.Record, err error) {
		results.Add(1)
		if err != nil {
			failures.report(cmd, r, err)
		}
	}
	oneByOne := set.Has("sync")
	number := 0
	prompt()
	for line, err := range javaLines(readUntil(ctx, stdin)) {
		if ctx.Err() != nil && (err != nil || oneByOne) {
			break
		}
		number++
		var r *kgo.Record
		if err == nil {
			r, err = reader.record(line, number)
		}
		if err != nil {
			_ = producer.Flush(sending) // earlier lines are sent, as by Kafka's tool
			return err
		}
		err = producer.awaitTopic(ctx, r.Topic)
		switch {
		case oneByOne:
			if err == nil {
				err = producer.ProduceSync(sending, r)
			}
			if err != nil && sending.Err() == nil {
				return &cli.Exception{Class: "java.util.concurrent.ExecutionException", Reason: cli.ExceptionClass(err) + ": " + err.Error()}
			}
		case err != nil:
			report(r, err)
		default:
			producer.Produce(sending, r, report)
		}
		prompt()
	}
	if producer.Flush(sending) != nil {
		cmd.Warn("No broker has responded since the signal, so the remaining records may not be stored")
		return nil
	}
	if failures.some { // all callbacks have run
		return cli.ErrIncomplete
	}
	return nil
}

// untilStalled returns a context that ends after ctx, once no record has had a result for some
// seconds. A signal must end the tool even if its brokers are down.
func untilStalled(ctx context.Context, results *atomic.Int64) (context.Context, context.CancelFunc) {
	const patience = 5 * time.Second
	sending, cancel := context.WithCancel(context.Background())
	context.AfterFunc(ctx, func() {
		defer cancel()
		for seen := int64(-1); seen != results.Load(); wait.For(sending, patience) {
			seen = results.Load()
		}
	})
	return sending, cancel
}

// javaLines yields lines that end at LF, CR LF or CR, as Java's do, and last an error if one
// occurs.
func javaLines(in io.Reader) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for lines := textfile.Record.Lines(in); ; {
			text, err := lines.Next()
			if err != nil {
				if !errors.Is(err, io.EOF) {
					yield("", err)
				}
				return
			}
			for line := range strings.SplitSeq(string(text), "\r") {
				if !yield(line, nil) {
					return
				}
			}
		}
	}
}

// readUntil returns a reader that ends with the context even during a read, since a read of
// standard input cannot be interrupted.
func readUntil(ctx context.Context, in io.Reader) io.Reader {
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
	go func() {
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	return r
}

// sendFailures reports records that could not be sent; Kafka's tool goes on and exits with 0.
type sendFailures struct {
	mu   sync.Mutex
	some bool
}

func (s *sendFailures) report(cmd cli.Command, r *kgo.Record, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.some = true
	key := "null"
	if r.Key != nil {
		key = fmt.Sprintf("%d bytes", len(r.Key))
	}
	fmt.Fprintf(cmd.Stderr, "%sError when sending message to topic %s with key: %s, value: "+
		"%d bytes with error: (org.apache.kafka.clients.producer.internals.ErrorLoggingCallback)\n%s: %s\n",
		cmd.LogLine("ERROR"), r.Topic, key, len(r.Value), cli.ExceptionClass(err), err)
}

// consoleProducerConfigs are the configs that have their own options, which override the file.
// Their defaults differ from the producer's.
var consoleProducerConfigs = []struct{ option, config, def string }{
	{"timeout", "linger.ms", "1000"},
	{"batch-size", "batch.size", ""},
	{"max-partition-memory-bytes", "batch.size", ""},
	{"max-block-ms", "max.block.ms", ""},
	{"metadata-expiry-ms", "metadata.max.age.ms", ""},
	{"retry-backoff-ms", "retry.backoff.ms", ""},
	{"socket-buffer-size", "send.buffer.bytes", ""},
	{"request-timeout-ms", "request.timeout.ms", "1500"},
	{"message-send-max-retries", "retries", "3"},
	{"max-memory-bytes", "buffer.memory", "33554432"},
	{"request-required-acks", "acks", "-1"},
}

func newConsoleProducer(cmd cli.Command, set *options.Set) (*toolProducer, error) {
	props, err := connect.Options{Servers: []string{"bootstrap-server", "broker-list"}, File: "producer.config", Single: "producer-property"}.Properties(set)
	if err != nil {
		return nil, err
	}
	for _, s := range consoleProducerConfigs {
		value, err := set.Value(s.option)
		if s.option == "batch-size" && countsRecords(value) {
			continue
		}
		switch {
		case err != nil:
			return nil, err
		case value != "":
			props[s.config] = value
		case props[s.config] == "" && s.def == "":
			delete(props, s.config)
		case props[s.config] == "":
			props[s.config] = s.def
		}
	}
	if set.Has("compression-codec") {
		if props["compression.type"], err = set.Value("compression-codec"); err != nil {
			return nil, err
		}
		if props["compression.type"] == "" {
			props["compression.type"] = "gzip"
		}
	}
	connect.DefaultClientID(props, "console-producer")
	return newToolProducer(cmd, props, true)
}

// countsRecords reports whether a --batch-size was written for Kafka 2.8, whose option counts records and
// has no effect. As bytes, its usual 200 would give each record a request of its own.
func countsRecords(batchSize string) bool {
	n, err := strconv.Atoi(batchSize)
	return err == nil && n < kafkaBatchSize && !cli.Compat39()
}

// lineReader turns lines into records, by the rules of Kafka's reader.
type lineReader struct {
	topic                               string
	parseKey, parseHeaders, ignoreError bool
	keySeparator, nullMarker            string
	headersDelimiter, headersKeyValue   string
	headersSeparator                    headersSeparator
}

func newLineReader(set *options.Set) (*lineReader, error) {
	props, err := readConsoleProperties(set, "reader-config")
	if err != nil {
		return nil, err
	}
	r := &lineReader{parseKey: props.boolean("parse.key", false),
		parseHeaders: props.boolean("parse.headers", false), ignoreError: props.boolean("ignore.error", false),
		keySeparator: props.get("key.separator", "\t"), nullMarker: props["null.marker"],
		headersDelimiter: props.get("headers.delimiter", "\t"), headersKeyValue: props.get("headers.key.separator", ":")}
	separator := props.get("headers.separator", ",")
	r.headersSeparator = newHeadersSeparator(separator, r.headersKeyValue)
	if r.topic, err = set.Value("topic"); err != nil {
		return nil, err
	}
	if r.parseHeaders && (r.headersDelimiter == separator || separator == r.headersKeyValue || r.headersDelimiter == r.headersKeyValue) {
		return nil, errors.New("headers.delimiter, headers.separator and headers.key.separator must be different")
	}
	return r, nil
}

func (r *lineReader) record(line string, number int) (*kgo.Record, error) {
	rec := &kgo.Record{Topic: r.topic}
	rest := line
	if r.parseHeaders {
		headers, after, ok := strings.Cut(rest, r.headersDelimiter)
		switch {
		case ok:
			rest = after
			if headers == r.nullMarker && r.nullMarker != "" {
				break
			}
			pairs, fit := r.headersSeparator.split(headers)
			if !fit {
				return nil, fmt.Errorf("Line number %d has more than %d headers, which is the limit for one record", number, textfile.MaxHeaders)
			}
			rec.Headers = slices.Grow(rec.Headers, len(pairs))
			for _, pair := range pairs {
				key, value, ok := strings.Cut(pair, r.headersKeyValue)
				if !ok && !r.ignoreError {
					return nil, fmt.Errorf("No header key separator found in pair '%s' on line number %d", textfile.Excerpt(pair), number)
				}
				h := kgo.RecordHeader{Key: key, Value: []byte(value)}
				if !ok || r.nullMarker != "" && value == r.nullMarker {
					h.Value = nil
				}
				rec.Headers = append(rec.Headers, h)
			}
		case !r.ignoreError:
			return nil, fmt.Errorf("No header delimiter found on line number %d: '%s'", number, textfile.Excerpt(line))
		}
	}
	if r.parseKey {
		key, value, ok := strings.Cut(rest, r.keySeparator)
		switch {
		case ok:
			rec.Key, rest = r.bytes(key), value
		case !r.ignoreError && cli.Compat39():
			return nil, fmt.Errorf("No key separator found on line number %d: '%s'", number, textfile.Excerpt(line))
		case !r.ignoreError:
			return nil, fmt.Errorf("No key found on line %d: %s", number, textfile.Excerpt(line))
		}
	}
	rec.Value = r.bytes(rest)
	return rec, nil
}

// bytes is a key or value as it is sent: the null marker stands for null.
func (r *lineReader) bytes(text string) []byte {
	if r.nullMarker != "" && text == r.nullMarker {
		return nil
	}
	return []byte(text)
}
