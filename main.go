// Command barnabas is a Kafka broker in ZooKeeper mode, an embedded ZooKeeper, and their tools.
// The first argument selects the command.
package main

import (
	"os"

	"barnabas/app/cli"
	release "barnabas/internal/base/version"
)

// version can be replaced by -ldflags "-X main.version=...".
var version = release.Number

func main() {
	os.Exit(cli.Run(version, os.Args))
}
