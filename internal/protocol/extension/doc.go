// Package extension is the Barnabas extension of the Kafka protocol: what brokers and tools exchange
// in tagged fields that Apache Kafka ignores. FORMAT.md specifies it, and says how to add a subject.
//
// subjects.go has the table of subjects, and of the APIs that carry them. A client sends a request
// with Subject.Call. A broker authorizes and decodes it with Carrier.Receive, and responds with
// Subject.Respond. The other files define the messages, one file for each subject.
//
// The log reports between brokers and the controller are binary, and are in package logreport.
package extension
