// Package kafka has the entry points of the commands in Kafka's bin directory. They keep Kafka's
// flags, output, streams and exit codes, since scripts depend on them. The code is in internal/,
// one package per family of commands. Barnabas's own commands are in native.
//
// Where releases print differently, 2.8's text is the default and BARNABAS_COMPAT=3.9 selects the
// newer one.
package kafka
