// Package parsers records how Java and Kafka parse seeded .properties files and addresses. The
// quick tests of textfile, config, tools and zkstate compare Barnabas's parsers with the
// recordings, and need no Java. The long test here checks that the recordings are what Java gives.
//
// For a larger campaign, record more cases, run those quick tests, and restore the files:
//
//	BARNABAS_LONG=1 BARNABAS_PARSER_CASES=100000 go test ./integration/kafka/parsers -record
//	go test ./config/textfile ./config ./tools/kafka/connect ./zkstate -run Recorded
package parsers
