package log

import "barnabas/tools/native/internal/command"

var kafkaDumpLog = command.KafkaTool{
	Name: "kafka-dump-log",
	Hints: []command.Hint{
		{Options: "files", Text: "give the paths as arguments, with spaces between them, as in 'barnabas log dump PATH...'"},
		{Options: "print-data-log deep-iteration", Redirects: true, Text: "run 'barnabas log dump PATH --records', which prints the records without their batches"},
		{Options: "index-sanity-check verify-index-only", Redirects: true, Text: "run 'barnabas log verify DIR', which checks the whole directory"},
		{Options: "max-bytes", Redirects: true, Text: "run 'barnabas log dump PATH --max N', which counts batches or records, and not bytes"},
	},
	Only: "key-decoder-class max-message-size offsets-decoder remote-log-metadata-decoder skip-record-metadata transaction-log-decoder value-decoder-class",
}
