package brokers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

var featuresOptions = []options.Option{
	{Name: "bootstrap-server", Arity: options.One, Value: "String: server to connect to",
		Doc: "Brokers to connect to, as host:port, separated by commas. Required."},
	{Name: "command-config", Arity: options.Maybe, Value: "String: command config property file", Doc: "Properties file with client configs."},
	{Name: "describe", Doc: "Show the features that a broker supports, and those that are finalized."},
	{Name: "downgrade-all", Doc: "Delete the finalized features that this tool does not know."},
	{Name: "dry-run", Doc: "With --upgrade-all and --downgrade-all: only show what would be done."},
	{Name: "help", Doc: "Print this text."},
	{Name: "upgrade-all", Doc: "Upgrade finalized features to the highest known levels. This tool knows no features."},
	{Name: "version", Doc: "Print the version."},
}

// featuresByFlags is the syntax of 2.8.
func featuresByFlags(args []string, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.admin.FeatureCommand", Intro: "This tool describes and updates finalized features.",
		Options: featuresOptions, OnParseError: cli.AsException, Stdout: stdout, Stderr: stderr}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	actions := 0
	for _, action := range []string{"describe", "upgrade-all", "downgrade-all"} {
		if set.Has(action) {
			actions++
		}
	}
	switch {
	case actions != 1:
		return cmd.Usage("Command must include exactly one action: --describe, --upgrade-all, --downgrade-all.")
	case !set.Has("bootstrap-server"):
		return cmd.Usage(cli.MissingOption("bootstrap-server"))
	case set.Has("dry-run") && set.Has("describe"):
		return cmd.Usage("Command can contain --dry-run option only when either --upgrade-all or --downgrade-all actions are provided.")
	}
	err := runFeatureFlags(cmd, set)
	if err == nil {
		return 0
	}
	if !errors.Is(err, cli.ErrFailed) {
		fmt.Fprintf(stderr, "\nError encountered when executing command: %s\n", cli.StackTrace(err))
	}
	return 1
}

func runFeatureFlags(cmd cli.Command, set *options.Set) error {
	client, err := connect.Admin{Stderr: cmd.Stderr}.Connect(connect.AdminClient, set)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), featureTimeout)
	defer cancel()
	d, err := describeFeatures(ctx, client)
	switch {
	case err != nil:
		return err
	case set.Has("describe"):
		printFeatures(cmd, d)
		return nil
	case set.Has("downgrade-all"):
		return deleteFeatures(ctx, cmd, client, d, set.Has("dry-run"))
	}
	return nil // no feature is known here that could be finalized or upgraded
}

func printFeatures(cmd cli.Command, d describedFeatures) {
	level := func(of map[string]featureLevels, name string) (low, high string) {
		if l, there := of[name]; there {
			return fmt.Sprint(l.low), fmt.Sprint(l.high)
		}
		return "-", "-"
	}
	for _, name := range d.names() {
		supportedLow, supportedHigh := level(d.supported, name)
		low, high := level(d.finalized, name)
		fmt.Fprintf(cmd.Stdout, "Feature: %s\tSupportedMinVersion: %s\tSupportedMaxVersion: "+
			"%s\tFinalizedMinVersionLevel: %s\tFinalizedMaxVersionLevel: %s\tEpoch: %s\n",
			name, supportedLow, supportedHigh, low, high, d.epoch)
	}
}

// deleteFeatures deletes all finalized features, since this tool knows none of them.
func deleteFeatures(ctx context.Context, cmd cli.Command, client *kgo.Client, d describedFeatures, dryRun bool) error {
	updates := map[string]featureUpdate{}
	for name := range d.finalized {
		updates[name] = featureUpdate{0, featureDowngrade}
	}
	if len(updates) == 0 {
		return nil
	}
	line := func(name string) string {
		return fmt.Sprintf("%11s\tFeature: %s\tExistingFinalizedMaxVersion: %d\tNewFinalizedMaxVersion: -", "[Delete]", name, d.finalized[name].high)
	}
	if dryRun {
		fmt.Fprint(cmd.Stdout, "Expected feature updates:")
		for i, name := range slices.Sorted(maps.Keys(updates)) {
			if i > 0 {
				fmt.Fprintln(cmd.Stdout)
			}
			fmt.Fprint(cmd.Stdout, line(name))
		}
		fmt.Fprintln(cmd.Stdout)
		return nil
	}
	results, err := updateFeatures(ctx, client, updates, false)
	if err != nil {
		return err
	}
	var failed error
	for _, name := range slices.Sorted(maps.Keys(results)) {
		if err := results[name]; err != nil {
			fmt.Fprintf(cmd.Stdout, "%s\tResult: FAILED due to %s: %s\n", line(name), cli.ExceptionClass(err), err)
			failed = cli.ErrFailed
			continue
		}
		fmt.Fprintf(cmd.Stdout, "%s\tResult: OK\n", line(name))
	}
	return failed
}
