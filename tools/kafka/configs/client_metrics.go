package configs

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

// Clients push metrics to brokers (KIP-714) only in KRaft mode. The tool sends its requests anyway,
// so that the result is the brokers' own.

var clientMetricsOptions = []options.Option{
	{Name: "alter", Doc: "Alter a client metrics subscription."},
	{Name: "bootstrap-server", Arity: options.One, Value: "String: server to connect to",
		Doc: "Brokers to connect to, as host:port, separated by commas. Required."},
	{Name: "command-config", Arity: options.One, Value: "String: command config property file", Doc: "Properties file with client configs."},
	{Name: "delete", Doc: "Delete a client metrics subscription."},
	{Name: "describe", Doc: "Describe client metrics subscriptions."},
	{Name: "generate-name", Doc: "Generate a random name."},
	{Name: "help", Doc: "Print this text."},
	{Name: "interval", Arity: options.One, Value: "String: push interval", Doc: "Push interval in milliseconds; an empty value restores the default."},
	{Name: "list", Doc: "List the client metrics subscriptions."},
	{Name: "match", Arity: options.One, Value: "String: k1=v1,k2=v2", Doc: "Selects clients by client_id, " +
		"client_instance_id, client_software_name, client_software_version, client_source_address and client_source_port."},
	{Name: "metrics", Arity: options.One, Value: "String: m1,m2", Doc: "Prefixes of the metric names."},
	{Name: "name", Arity: options.One, Value: "String: name", Doc: "The name."},
	{Name: "version", Doc: "Print the version."},
}

// ClientMetrics is kafka-client-metrics. It was added in 3.7, so BARNABAS_COMPAT has no effect.
func ClientMetrics(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "org.apache.kafka.tools.ClientMetricsCommand",
		Intro: "This tool helps to show and change which metrics clients push to brokers.", Options: clientMetricsOptions,
		OnParseError: cli.OnlyReason, Stdout: stdout, Stderr: stderr}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	reason, err := checkMetricsArgs(set)
	switch {
	case reason != "":
		return cmd.Usage(reason)
	case err != nil:
		fmt.Fprintf(stderr, "%s\n%s\n", err, cli.StackTrace(err))
		return 1
	}
	if err := clientMetrics(cmd, set); err != nil {
		fmt.Fprintf(stdout, "Error while executing client metrics command : %s\n", err)
		cmd.LogError(err)
		return 1
	}
	return 0
}

// metricsActions are the actions, each with the options that conflict with it.
var metricsActions = []struct {
	name   string
	denies []string
}{
	{"alter", nil},
	{"delete", []string{"generate-name", "interval", "match", "metrics"}},
	{"describe", []string{"generate-name", "interval", "match", "metrics"}},
	{"list", []string{"name", "generate-name", "interval", "match", "metrics"}},
}

// checkMetricsArgs validates the arguments. It returns a reason to print with the help, or an
// error.
func checkMetricsArgs(set *options.Set) (reason string, err error) {
	actions := 0
	for _, a := range metricsActions {
		if set.Has(a.name) {
			actions++
		}
	}
	if actions != 1 {
		return "Command must include exactly one action: --alter, --delete, --describe or --list.", nil
	}
	if !set.Has("bootstrap-server") {
		return "", &cli.ArgumentError{Reason: "--bootstrap-server must be specified."}
	}
	for _, a := range metricsActions {
		for _, denied := range a.denies {
			if set.Has(a.name) && set.Has(denied) {
				return cli.ConflictingOptions(a.name, denied), nil
			}
		}
	}
	switch {
	case set.Has("alter") && set.Has("name") == set.Has("generate-name"):
		return "", &cli.ArgumentError{Reason: "One of --name or --generate-name must be specified with --alter."}
	case set.Has("delete") && !set.Has("name"):
		return "", &cli.ArgumentError{Reason: "A client metrics resource name must be specified with --delete."}
	}
	return "", nil
}

func clientMetrics(cmd cli.Command, set *options.Set) error {
	const timeout = 30 * time.Second
	name, err := set.Value("name")
	if err != nil {
		return err
	}
	client, err := connect.Admin{Stderr: cmd.Stderr, Timeout: timeout}.Connect(connect.AdminClient, set)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c := cluster.New(client)
	switch {
	case set.Has("alter"):
		if set.Has("generate-name") {
			name = cli.RandomUUID()
		}
		entries, err := metricsConfigs(set)
		if err != nil {
			return err
		}
		if err := alterMetrics(ctx, c, name, entries); err != nil {
			return err
		}
		fmt.Fprintf(cmd.Stdout, "Altered client metrics config for %s.\n", name)
	case set.Has("delete"):
		present, err := c.ClientMetricsConfig(ctx, name)
		if err != nil {
			return err
		}
		var entries []cluster.Setting
		for _, s := range present {
			entries = append(entries, cluster.Setting{Name: s.Name})
		}
		if err := alterMetrics(ctx, c, name, entries); err != nil {
			return err
		}
		fmt.Fprintf(cmd.Stdout, "Deleted client metrics config for %s.\n", name)
	case set.Has("list"):
		names, err := metricsNames(ctx, client)
		if err != nil {
			return err
		}
		fmt.Fprintln(cmd.Stdout, strings.Join(names, "\n"))
	default:
		names := []string{name}
		if !set.Has("name") {
			if names, err = metricsNames(ctx, client); err != nil {
				return err
			}
		}
		return describeMetrics(ctx, cmd, c, names)
	}
	return nil
}

func describeMetrics(ctx context.Context, cmd cli.Command, c *cluster.Cluster, names []string) error {
	for _, name := range names {
		fmt.Fprintf(cmd.Stdout, "Client metrics configs for %s are:\n", name)
		entries, err := c.ClientMetricsConfig(ctx, name)
		if err != nil {
			return err
		}
		for _, s := range entries {
			value := "null"
			if s.Value != nil {
				value = *s.Value
			}
			fmt.Fprintf(cmd.Stdout, "  %s=%s\n", s.Name, value)
		}
	}
	return nil
}

// metricsConfigs reads the configs to set. An empty value deletes a config.
func metricsConfigs(set *options.Set) ([]cluster.Setting, error) {
	var entries []cluster.Setting
	for _, s := range []struct{ option, name string }{{"interval", "interval.ms"}, {"metrics", "metrics"}, {"match", "match"}} {
		value, err := set.Value(s.option)
		if err != nil {
			return nil, err
		}
		if set.Has(s.option) {
			entries = append(entries, cluster.Setting{Name: s.name, Value: value})
		}
	}
	return entries, nil
}

// alterMetrics sets configs, and deletes those without a value.
func alterMetrics(ctx context.Context, c *cluster.Cluster, name string, entries []cluster.Setting) error {
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeClientMetrics, name
	for _, s := range entries {
		var value *string
		if s.Value != "" {
			value = &s.Value
		}
		r.Configs = append(r.Configs, cluster.Change(s.Name, value))
	}
	return c.AlterConfigs(ctx, false, r)
}

// metricsNames lists the client metrics resources. Brokers in ZooKeeper mode do not serve this API.
func metricsNames(ctx context.Context, client *kgo.Client) ([]string, error) {
	req := kmsg.NewPtrListConfigResourcesRequest()
	served, err := cluster.Serves(ctx, client, req.Key())
	if err != nil {
		return nil, err
	}
	if !served {
		return nil, &cli.UnsupportedRequest{Request: "LIST_CLIENT_METRICS_RESOURCES"}
	}
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = cli.CheckResponse(resp.ErrorCode, nil)
	}
	if err != nil {
		return nil, err
	}
	var names []string
	for _, r := range resp.ConfigResources {
		names = append(names, r.Name)
	}
	return names, nil
}
