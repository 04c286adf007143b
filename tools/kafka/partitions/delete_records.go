package partitions

import (
	"context"
	"fmt"
	"io"
	"math"

	"barnabas/config/textfile"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
	"barnabas/tools/plan"
)

var deleteRecordsOptions = []options.Option{
	{Name: "bootstrap-server", Arity: options.One, Value: "String: server(s) to use for bootstrapping",
		Doc: "Brokers to connect to, as host:port, separated by commas. Required."},
	{Name: "command-config", Arity: options.One, Value: "String: command config property file path", Doc: "Properties file with client configs."},
	{Name: "help", Doc: "Print this text."},
	{Name: "offset-json-file", Arity: options.One, Value: "String: Offset json file path",
		Doc: `Up to which offset, exclusive, records go; -1 is the end: {"partitions": [{"topic": "foo", "partition": 1, "offset": 1}], "version": 1}. Required.`},
	{Name: "version", Doc: "Print the version."},
}

// DeleteRecords is kafka-delete-records.
func DeleteRecords(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.admin.DeleteRecordsCommand",
		Intro:   "This tool helps to delete records of the given partitions down to the specified offset.",
		Options: deleteRecordsOptions, Required: []string{"bootstrap-server", "offset-json-file"},
		OnParseError: cli.AsException, Stdout: stdout, Stderr: stderr}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	failures, err := deleteRecords(cmd, set)
	switch {
	case err != nil:
		return cmd.Uncaught(err)
	case failures > 0 && !cli.Lenient():
		return 1
	}
	return 0
}

func deleteRecords(cmd cli.Command, set *options.Set) (failures int, err error) {
	file, err := cli.ReadFileOption(set, "offset-json-file")
	if err != nil {
		return 0, err
	}
	partitions, before, err := readOffsetsToDelete(file)
	if err != nil {
		return 0, err
	}
	client, err := connect.Admin{Stderr: cmd.Stderr}.Connect(connect.AdminClient, set)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	fmt.Fprintln(cmd.Stdout, "Executing records delete operation")
	marks, failed, err := cluster.New(client).DeleteRecords(context.Background(), before)
	if err != nil {
		return 0, connect.WithCause(client, err)
	}
	cmd, flush := cmd.Buffered()
	defer flush()
	fmt.Fprintln(cmd.Stdout, "Records delete operation completed:")
	for _, p := range partitions {
		if err := failed[p]; err != nil {
			fmt.Fprintf(cmd.Stdout, "partition: %v\terror: %s: %s\n", p, cli.ExceptionClass(err), err)
			continue
		}
		fmt.Fprintf(cmd.Stdout, "partition: %v\tlow_watermark: %d\n", p, marks[p])
	}
	return len(failed), nil
}

func readOffsetsToDelete(file cli.JSONValue) (partitions []plan.Partition, before map[plan.Partition]int64, err error) {
	if err := cli.CheckVersion(file); err != nil {
		return nil, nil, err
	}
	field, there, err := file.Field("partitions")
	if err != nil {
		return nil, nil, err
	}
	if !there {
		return nil, nil, &cli.AdminOperationError{Reason: "Missing partitions field"}
	}
	list, err := field.List()
	if err != nil {
		return nil, nil, err
	}
	before = map[plan.Partition]int64{}
	for item := range list {
		p, err := cli.ReadPartition(item)
		if err != nil {
			return nil, nil, err
		}
		offset, err := item.Required("offset")
		if err != nil {
			return nil, nil, err
		}
		if before[p], err = offset.Integer(-1, math.MaxInt64); err != nil {
			return nil, nil, err
		}
		partitions = append(partitions, p)
	}
	if twice := cli.Duplicates(partitions); len(twice) > 0 {
		return nil, nil, &cli.AdminCommandError{Reason: "Offset json file contains duplicate topic partitions: " + textfile.List(twice, ",")}
	}
	return partitions, before, nil
}
