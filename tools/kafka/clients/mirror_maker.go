package clients

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/base/phrase"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

// kafka-mirror-maker copies topics from one cluster to another. Several consumers of one group, the
// streams, share one producer. A stream commits offsets only after the target has acknowledged all
// it read, so records may be duplicated but not lost.

var mirrorMakerOptions = []options.Option{
	{Name: "abort.on.send.failure", Arity: options.One, Value: "String: Stop the entire mirror maker when a send failure occurs",
		Doc: "Stop when a send fails; false skips the record. (default: true)"},
	{Name: "consumer.config", Arity: options.One, Value: "String: config file", Doc: "Properties file with consumer configs for the source cluster. Required."},
	{Name: "consumer.rebalance.listener", Arity: options.One,
		Value: "String: A custom rebalance listener of type ConsumerRebalanceListener",
		Doc:   "Not supported: Java classes cannot be loaded."},
	{Name: "help", Doc: "Print this text."},
	{Name: "include", Arity: options.One, Value: "String: Java regex (String)", Doc: "A regular expression for the topics to mirror."},
	{Name: "message.handler", Arity: options.One, Value: "String: A custom message handler of type MirrorMakerMessageHandler",
		Doc: "Not supported: Java classes cannot be loaded."},
	{Name: "message.handler.args", Arity: options.One, Value: "String: Arguments passed to message handler constructor.", Doc: "Arguments of that class."},
	{Name: "new.consumer", Doc: "Accepted for old scripts."},
	{Name: "num.streams", Arity: options.One, Value: "Integer: Number of threads", Doc: "How many consumers share the partitions. (default: 1)"},
	{Name: "offset.commit.interval.ms", Arity: options.One, Value: "Integer: offset commit interval in millisecond",
		Doc: "Milliseconds between two commits of offsets. (default: 60000)"},
	{Name: "producer.config", Arity: options.One, Value: "String: config file", Doc: "Properties file with producer configs for the target cluster. Required."},
	{Name: "rebalance.listener.args", Arity: options.One,
		Value: "String: Arguments passed to custom rebalance listener constructor as a string.", Doc: "Arguments of that class."},
	{Name: "version", Doc: "Print the version."},
	{Name: "whitelist", Arity: options.One, Value: "String: Java regex (String)", Doc: "Old name of --include, which takes precedence."},
}

// abnormalExit is the exit code of a mirror maker that could not go on.
const abnormalExit = 255

// MirrorMaker is kafka-mirror-maker. It runs until it is stopped.
func MirrorMaker(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	stderr = &cli.SyncWriter{W: stderr}
	cmd := cli.Command{Class: "kafka.tools.MirrorMaker$",
		Intro:   "This tool helps to copy data from one Kafka cluster to another as it comes in.",
		Options: mirrorMakerOptions, Stdout: stdout, Stderr: stderr}
	if cli.Compat39() {
		fmt.Fprintf(stderr, "%sThis tool is deprecated and may be removed in a future major release. (%s)\n", cmd.LogLine("WARN"), cmd.Class)
	}
	if _, err := options.Parse(cmd.Options, args); err != nil {
		notStarted(cmd, &cli.Exception{Class: "joptsimple.OptionException", Reason: err.Error()})
		return 1
	}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	for _, needed := range []string{"consumer.config", "producer.config"} {
		if !set.Has(needed) {
			return cmd.Usage(cli.MissingOption(needed))
		}
	}
	if !set.Has("include") && !set.Has("whitelist") {
		what := "whitelist"
		if cli.Compat39() {
			what = "include list"
		}
		fmt.Fprintf(stderr, "%s%s must be specified (%s)\n", cmd.LogLine("ERROR"), what, cmd.Class)
		return 1
	}
	m, err := newMirror(cmd, set)
	if err != nil {
		notStarted(cmd, err)
		return 1
	}
	stop, restore := cli.UntilStopped()
	defer restore()
	if err := m.run(stop); err != nil {
		fmt.Fprintf(stderr, "%sMirror maker thread failure due to  (%s)\n%s", cmd.LogLine("ERROR"), cmd.Class, cli.StackTrace(err))
		return abnormalExit
	}
	return cli.StopCode(stop)
}

// notStarted prints why the mirror maker could not start.
func notStarted(cmd cli.Command, err error) {
	fmt.Fprintf(cmd.Stderr, "%sException when starting mirror maker. (%s)\n%s", cmd.LogLine("ERROR"), cmd.Class, cli.StackTrace(err))
}

// mirror copies records.
type mirror struct {
	cmd            cli.Command
	target         *toolProducer
	unacknowledged atomic.Int64
	topics         sync.Map // to which records have been sent
	streams        []*mirrorStream
	interval       time.Duration               // between two commits
	abort          bool                        // at the first failed send
	oneByOne       bool                        // each record waits for the previous one's acknowledgement
	failed         atomic.Pointer[sendFailure] // nil unless a send failed fatally

	// sending ends when unacknowledged records are abandoned.
	sending context.Context
	abandon context.CancelFunc
}

// sendFailure is the first record that the target rejected.
type sendFailure struct{ err error }

func newMirror(cmd cli.Command, set *options.Set) (*mirror, error) {
	for option, what := range map[string]string{"message.handler": "handles each record", "consumer.rebalance.listener": "listens for rebalances"} {
		if set.Has(option) {
			return nil, &cli.ArgumentError{Reason: fmt.Sprintf("--%s names a Java class that %s, and Java classes cannot be loaded.", option, what)}
		}
	}
	m := &mirror{cmd: cmd, abort: true}
	m.sending, m.abandon = context.WithCancel(context.Background())
	streams, err := m.read(set)
	if err == nil {
		err = m.connectTarget(set)
	}
	if err == nil {
		err = m.connectSource(set, streams)
	}
	if err != nil {
		m.close()
		return nil, err
	}
	return m, nil
}

// read reads the options that are not about one of the clusters.
func (m *mirror) read(set *options.Set) (streams int, err error) {
	const most = 1000
	abort, err := set.Value("abort.on.send.failure")
	if err != nil {
		return 0, err
	}
	if set.Has("abort.on.send.failure") {
		if m.abort, err = strconv.ParseBool(abort); err != nil {
			return 0, &cli.ArgumentError{Reason: fmt.Sprintf("For input string: \"%s\"", abort)}
		}
	}
	millis, err := set.Int("offset.commit.interval.ms", 60_000)
	if err != nil {
		return 0, err
	}
	m.interval = time.Duration(millis) * time.Millisecond
	n, err := set.Int("num.streams", 1)
	if err == nil && (n < 1 || n > most) {
		err = &cli.ArgumentError{Reason: fmt.Sprintf("--num.streams must be between 1 and %d", most)}
	}
	return int(n), err
}

// connectTarget creates the producer. By default it retries forever, so that nothing is lost.
func (m *mirror) connectTarget(set *options.Set) error {
	props, err := connect.Options{Servers: nil, File: "producer.config", Single: ""}.Properties(set)
	if err != nil {
		return err
	}
	m.oneByOne = props["producer.type"] == "sync"
	// As in Kafka's mirror maker. One request in flight keeps the order without idempotence.
	for name, value := range map[string]string{"delivery.timeout.ms": strconv.Itoa(math.MaxInt32), "max.in.flight.requests.per.connection": "1"} {
		if props[name] == "" {
			props[name] = value
		}
	}
	connect.DefaultClientID(props, "producer-1")
	m.target, err = newToolProducer(m.cmd, props, cli.Compat39())
	return err
}

// connectSource makes the consumers.
func (m *mirror) connectSource(set *options.Set, streams int) error {
	props, err := connect.Options{Servers: nil, File: "consumer.config", Single: ""}.Properties(set)
	if err != nil {
		return err
	}
	if props["partition.assignment.strategy"] == "" {
		fmt.Fprintln(m.cmd.Stderr, "WARNING: The default partition assignment strategy of the mirror maker will change "+
			"from 'range' to 'roundrobin' in an upcoming release (so that better load balancing can be achieved). "+
			"If you prefer to make this switch in advance of that release add the following to the corresponding config: "+
			"'partition.assignment.strategy=org.apache.kafka.clients.consumer.RoundRobinAssignor'")
	}
	group := props["group.id"]
	if group == "" {
		return &cli.Exception{Class: "org.apache.kafka.common.errors.InvalidGroupIdException",
			Reason: "To use the group management or offset commit APIs, you must provide a valid group.id in the consumer configuration."}
	}
	option := "include"
	if !set.Has(option) {
		option = "whitelist"
	}
	pattern, err := set.Value(option)
	if err != nil {
		return err
	}
	topics, err := consumedTopics(pattern)
	if err != nil {
		return err
	}
	props["enable.auto.commit"] = "false"
	for i := range streams {
		props["client.id"] = fmt.Sprintf("%s-%d", group, i)
		s, err := newMirrorStream(m, props, topics)
		if err != nil {
			return err
		}
		m.streams = append(m.streams, s)
	}
	return nil
}

// run copies until it is stopped or a stream fails, which stops all streams.
func (m *mirror) run(stop context.Context) error {
	defer m.close()
	ctx, cancel := context.WithCancelCause(stop)
	defer cancel(nil)
	const shutdownTimeout = 30 * time.Second // to deliver the records that were read before the stop
	defer context.AfterFunc(ctx, func() { time.AfterFunc(shutdownTimeout, m.abandon) })()
	var running sync.WaitGroup
	tasks := []func(context.Context) error{m.checkTarget}
	for _, s := range m.streams {
		tasks = append(tasks, s.run)
	}
	faults := make([]error, len(tasks))
	for i, task := range tasks {
		running.Go(func() {
			faults[i] = task(ctx)
			if faults[i] != nil {
				cancel(faults[i])
			}
		})
	}
	running.Wait()
	return m.outcome(faults)
}

// checkTarget fails if the target refuses the login or the security protocol.
func (m *mirror) checkTarget(ctx context.Context) error {
	if err := awaitBroker(ctx, m.cmd, m.target.Client); err != nil {
		m.abandon()
		return err
	}
	return nil
}

// outcome returns the error that ended the streams, if any. Abandoned records are only a
// consequence of that error or of a stop.
func (m *mirror) outcome(faults []error) error {
	abandoned := false
	for _, failure := range faults {
		if failure != nil && !errors.Is(failure, errAbandoned) {
			return failure
		}
		abandoned = abandoned || failure != nil
	}
	if abandoned {
		fmt.Fprintf(m.cmd.Stderr, "%s%s (%s)\n", m.cmd.LogLine("WARN"), errAbandoned, m.cmd.Class)
	}
	return nil
}

func (m *mirror) close() {
	m.abandon()
	for _, s := range m.streams {
		s.source.CloseAllowingRebalance()
	}
	if m.target != nil {
		m.target.Close()
	}
}

// send produces a record to the topic of the same name, partitioned again by its key.
func (m *mirror) send(r *kgo.Record) {
	record := &kgo.Record{Topic: r.Topic, Key: r.Key, Value: r.Value, Headers: r.Headers}
	if r.Attrs.TimestampType() >= 0 { // otherwise it has no timestamp and gets the current time
		record.Timestamp = r.Timestamp
	}
	if _, seen := m.topics.LoadOrStore(r.Topic, nil); !seen {
		const timeout = 10 * time.Second
		lookup, cancel := context.WithTimeout(m.sending, timeout)
		noticeMissingTopic(lookup, m.cmd, m.target.Client, r.Topic, true)
		cancel()
	}
	m.unacknowledged.Add(1)
	m.target.Produce(m.sending, record, func(r *kgo.Record, err error) {
		defer m.unacknowledged.Add(-1)
		switch {
		case err == nil:
			return
		case m.sending.Err() != nil: // no commit may follow, regardless of --abort.on.send.failure
			m.failed.CompareAndSwap(nil, &sendFailure{errAbandoned})
			return
		}
		fmt.Fprintf(m.cmd.Stderr, "%sError when sending message to topic %s with key: %d bytes, value: %d bytes (%s)\n%s: %s\n",
			m.cmd.LogLine("ERROR"), r.Topic, len(r.Key), len(r.Value), m.cmd.Class,
			cli.ExceptionClass(err), cli.ErrorDescription(err))
		if m.abort {
			m.failed.CompareAndSwap(nil, &sendFailure{err})
		}
	})
	if m.oneByOne {
		_ = m.target.Flush(m.sending) // the callbacks record failures
	}
}

// awaitAcks waits until the target has acknowledged everything sent, and fails if a record failed.
func (m *mirror) awaitAcks() error {
	const pace = time.Minute
	for began := time.Now(); ; {
		ctx, cancel := context.WithTimeout(m.sending, pace)
		err := m.target.Flush(ctx)
		cancel()
		switch {
		case m.aborted() != nil:
			return m.aborted()
		case err == nil:
			return nil
		case m.sending.Err() != nil:
			return errAbandoned
		}
		fmt.Fprintf(m.cmd.Stderr, "%s%s been waiting %d s for the target cluster's acknowledgement (%s)\n",
			m.cmd.LogLine("WARN"), phrase.CountAs(m.unacknowledged.Load(), "record has", "records have"), int(time.Since(began).Seconds()), m.cmd.Class)
	}
}

var errAbandoned = errors.New("the target cluster did not acknowledge all records before shutdown; they will be consumed again")

// aborted returns the error that stops further sends, or nil.
func (m *mirror) aborted() error {
	if f := m.failed.Load(); f != nil {
		return f.err
	}
	return nil
}
