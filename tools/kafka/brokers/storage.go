package brokers

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/config"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/subcommands"
)

// In ZooKeeper mode a broker formats its log directories at startup. So this tool shows them and
// generates ids, but refuses to format.

var storageConfig = subcommands.Argument{Name: "config", Short: "c", Value: "CONFIG", Required: true, Doc: "The broker's configuration file."}

var storageCommand = subcommands.Command{
	Name: "kafka-storage", Doc: "The Kafka storage tool.",
	Commands: []subcommands.Command{
		{Name: "info", Doc: "Show the log directories of this node.", Arguments: []subcommands.Argument{storageConfig}},
		{Name: "format", Doc: "Format log directories. KRaft mode only.", Arguments: []subcommands.Argument{storageConfig,
			{Name: "cluster-id", Short: "t", Value: "CLUSTER_ID", Required: true, Doc: "The id of the cluster."},
			{Name: "add-scram", Short: "S", Value: "ADD_SCRAM", Doc: "A user with its SCRAM credentials. Repeatable."},
			{Name: "ignore-formatted", Short: "g", Doc: "Skip directories that are already formatted."},
			{Name: "release-version", Short: "r", Value: "RELEASE_VERSION", Doc: "The release whose features are to be used."},
			{Name: "feature", Short: "f", Value: "FEATURE", Doc: "A feature and its level. Repeatable."},
			{Name: "standalone", Short: "s", Doc: "The node is the only controller."},
			{Name: "no-initial-controllers", Short: "N", Doc: "The controllers are not known yet."},
			{Name: "initial-controllers", Short: "I", Value: "INITIAL_CONTROLLERS", Doc: "The controllers, as id@host:port:directory, separated by commas."}}},
		{Name: "random-uuid", Doc: "Print a random id."},
	},
}

// Storage is kafka-storage.
func Storage(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	call, err := storageCommand.Parse(args)
	if err != nil {
		code := subcommands.Report(err, stdout, stderr)
		if cli.Compat39() {
			code = helpExitCode(err, code)
		}
		return code
	}
	if call.Command == "random-uuid" {
		fmt.Fprintln(stdout, cli.RandomUUID())
		return 0
	}
	values, err := config.Load(call.Value("config"), nil)
	if err != nil {
		fmt.Fprintf(stderr, "Exception in thread \"main\" org.apache.kafka.common.config.ConfigException: %s\n", err)
		return 1
	}
	if call.Command == "format" {
		fmt.Fprintln(stderr, "The kafka configuration file appears to be for a legacy cluster. Formatting is only supported for clusters in KRaft mode.")
		return 1
	}
	dirs := slices.Sorted(slices.Values(values.LogDirs()))
	return showStorage(stdout, slices.Compact(dirs))
}

// logDirectory is a log directory with its meta.properties, or its problem.
type logDirectory struct {
	path    string
	found   bool
	meta    map[string]string
	problem string
}

func inspectDirectory(path string) logDirectory {
	d := logDirectory{path: path}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		d.problem = path + " does not exist"
		return d
	case err != nil:
		d.problem = err.Error()
		return d
	case !info.IsDir():
		d.problem = path + " is not a directory"
		return d
	}
	d.found = true
	file := filepath.Join(path, "meta.properties")
	meta, err := connect.ReadProperties(file)
	switch version := meta["version"]; {
	case errors.Is(err, fs.ErrNotExist):
		d.problem = path + " is not formatted."
	case err != nil:
		d.problem = fmt.Sprintf("Error loading %s: %s", file, err)
	case version != "" && version != "0" && version != "1":
		d.problem = fmt.Sprintf("Unsupported version for %s: %s", file, version)
	default:
		d.meta = meta
	}
	return d
}

// showStorage prints the directories and their problems. Any problem makes the exit code 1.
func showStorage(out io.Writer, paths []string) int {
	var found, problems []string
	var first map[string]string
	for _, path := range paths {
		d := inspectDirectory(path)
		if d.found {
			found = append(found, path)
		}
		switch {
		case d.problem != "":
			problems = append(problems, d.problem)
		case first == nil:
			first = d.meta
		case first["cluster.id"] != d.meta["cluster.id"]:
			problems = append(problems, "Mismatched cluster IDs between storage directories.")
		case first["broker.id"] != d.meta["broker.id"]:
			problems = append(problems, "Mismatched node IDs between storage directories.")
		}
	}
	if first["version"] == "1" {
		problems = append(problems, "The kafka configuration file appears to be for a legacy cluster, "+
			"but the directories are formatted for a cluster in KRaft mode.")
	}
	listOf(out, "Found log directory:", "Found log directories:", found)
	if first != nil {
		var props []string
		for _, name := range slices.Sorted(maps.Keys(first)) {
			props = append(props, name+"="+first[name])
		}
		fmt.Fprintf(out, "Found metadata: {%s}\n\n", strings.Join(props, ", "))
	}
	listOf(out, "Found problem:", "Found problems:", problems)
	if problems != nil {
		return 1
	}
	return 0
}

// listOf prints a heading, the items and an empty line, or nothing for an empty list.
func listOf(out io.Writer, one, several string, list []string) {
	switch len(list) {
	case 0:
		return
	case 1:
		fmt.Fprintln(out, one)
	default:
		fmt.Fprintln(out, several)
	}
	for _, item := range list {
		fmt.Fprintf(out, "  %s\n", item)
	}
	fmt.Fprintln(out)
}
