package clients

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/config"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/subcommands"
)

var verifiableProducerCommand = subcommands.Command{
	Name: "verifiable-producer", Doc: "This tool produces increasing integers to the specified topic and prints JSON metadata " +
		"to stdout on each \"send\" request, making externally visible which messages have been acked and which have not.",
	Arguments: []subcommands.Argument{
		{Name: "topic", Value: "TOPIC", Required: true, Doc: "the topic"},
		{Name: "max-messages", Value: "MAX-MESSAGES", Number: subcommands.Integer, Default: "-1",
			Doc: "how many messages to produce; -1 is until the process is ended"},
		{Name: "throughput", Value: "THROUGHPUT", Number: subcommands.Integer, Default: "-1",
			Doc: "approximate maximum of messages per second; negative is no limit"},
		{Name: "acks", Value: "ACKS", Number: subcommands.Integer, Default: "-1", Doc: "acknowledgements to wait for: 0, 1 or -1 (all)"},
		{Name: "producer.config", Value: "CONFIG_FILE", Doc: "properties file with producer configs"},
		{Name: "message-create-time", Value: "CREATETIME", Number: subcommands.Long, Default: "-1",
			Doc: "timestamp of the first message in milliseconds; later messages add the elapsed time"},
		{Name: "value-prefix", Value: "VALUE-PREFIX", Number: subcommands.Integer, Doc: "a number that each value begins with, before a dot"},
		{Name: "repeating-keys", Value: "REPEATING-KEYS", Number: subcommands.Integer,
			Doc: "messages get keys from 0 up to this number, exclusive, over and over"},
		{Name: "bootstrap-server", Value: "HOST1:PORT1[,HOST2:PORT2[...]]", Doc: "brokers to connect to"},
		{Name: "broker-list", Value: "HOST1:PORT1[,HOST2:PORT2[...]]", Doc: "old name of --bootstrap-server"},
	},
}

// VerifiableProducer is kafka-verifiable-producer.
func VerifiableProducer(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	stderr = &cli.SyncWriter{W: stderr}
	if len(args) == 0 {
		_, err := verifiableProducerCommand.Parse([]string{"--help"})
		_ = subcommands.Report(err, stdout, stderr)
		return 0
	}
	call, err := verifiableProducerCommand.Parse(args)
	if err != nil {
		return subcommands.Report(err, stdout, stderr)
	}
	p, err := newVerifiable(cli.Command{Class: "org.apache.kafka.tools.VerifiableProducer", Stdout: stdout, Stderr: stderr}, call)
	if err != nil {
		fmt.Fprintf(stderr, "verifiable-producer: error: %s\n", err)
		return 1
	}
	ctx, restore := cli.UntilStopped()
	defer restore()
	context.AfterFunc(ctx, restore) // a second signal does not wait for brokers
	if p.messages < 0 {             // otherwise it sends all records, although nobody reads the results
		read, release := cli.WhileRead(ctx, stdout)
		defer release()
		ctx = read
	}
	p.run(ctx)
	if cli.Strict() && p.acked.Load() < p.sent.Load() {
		return 1
	}
	return cli.StopCode(ctx)
}

// verifiable produces numbers and prints the result of each send.
type verifiable struct {
	eventLog
	producer             *toolProducer
	topic                string
	messages, throughput int64
	prefix               string
	keys                 int64 // 0: none
	created              int64 // -1: now
	sent, acked          atomic.Int64
}

type totalEvent struct {
	event
	Sent       int64       `json:"sent"`
	Acked      int64       `json:"acked"`
	Target     int64       `json:"target_throughput"`
	Throughput json.Number `json:"avg_throughput"`
}

type sendEvent struct {
	event
	Key       *string `json:"key"`
	Value     string  `json:"value"`
	Offset    int64   `json:"offset"`
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
}

type failureEvent struct {
	event
	Exception string  `json:"exception"`
	Key       *string `json:"key"`
	Message   string  `json:"message"`
	Topic     string  `json:"topic"`
	Value     string  `json:"value"`
}

func newVerifiable(cmd cli.Command, call *subcommands.Call) (*verifiable, error) {
	v := &verifiable{eventLog: eventLog{out: cmd.Stdout}, topic: call.Value("topic"),
		messages: call.Int("max-messages"), throughput: call.Int("throughput"), created: call.Int("message-create-time"),
		keys: call.Int("repeating-keys")}
	if call.Has("value-prefix") {
		v.prefix = call.Value("value-prefix") + "."
	}
	props, err := connect.Options{Servers: []string{"bootstrap-server", "broker-list"},
		File: "producer.config", Single: ""}.Properties(connect.CallArguments{Call: call})
	if err != nil {
		return nil, err
	}
	for name, value := range map[string]string{"acks": call.Value("acks"), "retries": "0"} {
		if _, given := props[name]; !given {
			props[name] = value
		}
	}
	connect.DefaultClientID(props, "producer-1")
	v.producer, err = newToolProducer(cmd, props, false)
	return v, err
}

func (v *verifiable) run(ctx context.Context) {
	began := time.Now()
	v.emit(event{began.UnixMilli(), "startup_complete"})
	pace := throttle{began, v.throughput}
	if v.throughput == 0 {
		pace.perSecond = -1 // a throughput of 0 is unlimited here
	}
	for n := int64(0); v.messages < 0 || n < v.messages; n++ {
		if pace.wait(ctx, n) != nil || ctx.Err() != nil {
			break
		}
		v.send(ctx, n, began)
	}
	_ = v.producer.Flush(context.Background()) // failures are printed by the callback
	v.producer.Close()
	v.emit(now("shutdown_complete"))
	sent, acked := v.sent.Load(), v.acked.Load()
	average := 1000 * float64(acked) / float64(max(time.Since(began).Milliseconds(), 1))
	v.emit(totalEvent{now("tool_data"), sent, acked, v.throughput, json.Number(config.FormatDouble(average))})
}

func (v *verifiable) send(ctx context.Context, n int64, began time.Time) {
	value := v.prefix + strconv.FormatInt(n, 10)
	r := &kgo.Record{Topic: v.topic, Value: []byte(value)}
	var key *string
	if v.keys > 0 {
		text := strconv.FormatInt(n%v.keys, 10)
		key, r.Key = &text, []byte(text)
	}
	if v.created >= 0 {
		r.Timestamp = time.UnixMilli(v.created)
		v.created += time.Since(began).Milliseconds()
	}
	v.sent.Add(1)
	report := func(r *kgo.Record, err error) {
		if err != nil {
			v.emit(failureEvent{now("producer_send_error"), "class " + cli.ExceptionClass(err), key, err.Error(), v.topic, value})
			return
		}
		v.acked.Add(1)
		v.emit(sendEvent{now("producer_send_success"), key, value, r.Offset, r.Topic, r.Partition})
	}
	err := v.producer.awaitTopic(ctx, v.topic)
	if !v.producer.known {
		err = cmp.Or(err, context.Cause(ctx))
	}
	if err != nil {
		report(r, err)
		return
	}
	v.producer.Produce(context.Background(), r, report)
}
