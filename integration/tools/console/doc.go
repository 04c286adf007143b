// Package console tests the web console in headless Chromium, on broker and console processes.
//
// Each console is behind its own nginx, under a path prefix, unless BARNABAS_CONSOLE_DIRECT=1.
//
// The tests share one browser and one cluster of three brokers, so each uses its own topics and
// groups and leaves all brokers running. Incidents have their own clusters. With
// BARNABAS_SCREENSHOTS=DIR they save screenshots there.
package console
