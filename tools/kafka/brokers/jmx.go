package brokers

import (
	"fmt"
	"io"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/options"
)

var jmxOptions = []options.Option{
	{Name: "attributes", Arity: options.One, Value: "String: name", Doc: "Attributes to show, separated by commas."},
	{Name: "date-format", Arity: options.One, Value: "String: format", Doc: "Date format."},
	{Name: "help", Doc: "Print this text."},
	{Name: "jmx-auth-prop", Arity: options.One, Value: "String: jmx-auth-prop", Doc: "User and password, as username=password."},
	{Name: "jmx-ssl-enable", Arity: options.One, Value: "Boolean: ssl-enable", Doc: "Connect by TLS. (default: false)"},
	{Name: "jmx-url", Arity: options.One, Value: "String: service-url",
		Doc: "The address of the Java process. (default: service:jmx:rmi:///jndi/rmi://:9999/jmxrmi)"},
	{Name: "object-name", Arity: options.Many, Value: "String: name", Doc: "A JMX object name; wildcards are allowed. Repeatable."},
	{Name: "one-time", Arity: options.Maybe, Value: "Boolean: one-time", Doc: "Show it once. (default: false)"},
	{Name: "report-format", Arity: options.One, Value: "String: report-format", Doc: "original, properties, csv or tsv. (default: original)"},
	{Name: "reporting-interval", Arity: options.One, Value: "Integer: ms", Doc: "Milliseconds between two reports; -1 is one report. (default: 2000)"},
	{Name: "version", Doc: "Print the version."},
	{Name: "wait", Doc: "Wait until the JMX objects exist."},
}

const jmxNotice = "Barnabas has no JMX client. Kafka's own kafka-jmx.sh can read a broker that has JMX_PORT. " +
	"Or set barnabas.metrics.listener (such as 127.0.0.1:9404) and read the metrics, " +
	"named as the JMX exporter names them, from http://HOST:PORT/metrics."

const jmxIntro = "This tool is a stub: it accepts Kafka's options, reads nothing and exits with 1. " + jmxNotice

// JMX is kafka-jmx. Barnabas has no RMI client, so the tool points to other ways of reading
// metrics.
func JMX(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.tools.JmxTool", Intro: jmxIntro, Options: jmxOptions, Stdout: stdout, Stderr: stderr}
	if set, err := options.Parse(cmd.Options, args); err == nil && set.Has("help") && !cli.Compat39() {
		fmt.Fprintln(stdout, jmxIntro)
		options.WriteHelp(stdout, cmd.Options)
		return 0
	}
	if _, code, over := cmd.Parse(args); over {
		return code
	}
	fmt.Fprintln(stderr, jmxNotice)
	return 1
}
