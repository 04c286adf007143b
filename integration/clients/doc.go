// Package clients is the top of the module for the tests that use IBM/sarama or kafka-go. If the
// root module required these clients, it would raise their versions for every user of barnabastest.
//
// The tests in this folder are quick: they check that the clients and package record read each
// other's batches. The folders below it are long suites.
package clients
