// Command barnabas is a Kafka broker in ZooKeeper mode, an embedded ZooKeeper, and their tools.
// The first argument selects the command.
package main

import (
	"os"

	"barnabas/internal/cli"
)

// version is set by -ldflags "-X main.version=..." when a release is built.
var version = "dev"

func main() {
	os.Exit(cli.Run(version, os.Args))
}
