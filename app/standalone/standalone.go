// Package standalone starts a node that has its process to itself, and adds what a cluster inside a
// test should not link: the console, JMX, Jolokia, Cruise Control's reporter and Go's profiles.
package standalone

import (
	"barnabas/app/node"
	"barnabas/app/standalone/profiles"
	"barnabas/config"
)

// Start is node.Start with those parts, and with the JVM options of the environment.
func Start(v *config.Values, opts node.Options) (*node.Node, error) {
	// A mistake here should not wait for the recovery of the logs.
	if _, err := consoleAccess(v); err != nil {
		return nil, err
	}
	opts.OwnProcess = true
	opts.Broker.JavaOptions = config.ServerJavaOptions()
	opts.ServeProfiles = profiles.Serve
	opts.ServeConsole = ServeConsole
	opts.OpenBeanReaders = openBeanReaders
	return node.Start(v, opts)
}
