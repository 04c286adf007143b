// Package console tests the web console in headless Chromium, on broker and console processes.
//
// The tests share one browser and one cluster of three brokers, so each uses its own topics and
// groups and leaves all brokers running. With BARNABAS_SCREENSHOTS=DIR they save screenshots there.
package console
