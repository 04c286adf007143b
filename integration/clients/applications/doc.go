// Package applications stages common client errors with sarama, franz-go and librdkafka, and checks
// that doctor's first entry names the cause and that its remedy works.
//
// The numbered cases are 20 errors that public questions often ask about. A model chose them before
// the rules were written, from its knowledge of such questions, vendors' lists of common errors and
// the clients' issue trackers. They are not ranked by a count.
package applications
