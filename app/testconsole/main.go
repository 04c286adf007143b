// Command testconsole serves the console of a broker that runs inside a test. barnabastest starts it
// on demand, and so does not link the console.
//
//	testconsole DIRECTORY BOOTSTRAP
//
// Both talk in JSON values. The first value on standard input is the broker's configs. The first on
// standard output is why the console cannot start, or "". Each later one asks why the broker is not
// ready, and gets the reason or "". The console stops at the end of its input.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/sirupsen/logrus"

	"barnabas/app/node"
	"barnabas/app/standalone"
	"barnabas/config"
	"barnabas/internal/base/logging"
	"barnabas/internal/base/version"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: testconsole DIRECTORY BOOTSTRAP")
	}
	in := json.NewDecoder(os.Stdin)
	var configs map[string]string
	if err := in.Decode(&configs); err != nil {
		return fmt.Errorf("cannot read the configs: %w", err)
	}
	b := &broker{out: json.NewEncoder(os.Stdout), responses: make(chan string)}
	b.mu.Lock() // no request may precede the result of the start
	console, err := serve(args[0], args[1], configs, b.ready)
	if err != nil {
		return b.out.Encode(err.Error())
	}
	err = b.out.Encode("")
	b.mu.Unlock()
	for response := ""; in.Decode(&response) == nil; {
		b.responses <- response
	}
	close(b.responses)
	return errors.Join(err, console.Close())
}

func serve(dir, bootstrap string, configs map[string]string, ready func() error) (io.Closer, error) {
	if err := os.Chdir(dir); err != nil { // the configs may have relative paths
		return nil, err
	}
	v, err := config.New(configs)
	if err != nil {
		return nil, err
	}
	log := logging.Part(logging.New(os.Stderr, logrus.InfoLevel).Entry(), "console")
	zooKeeper, err := node.StartZooKeeperConfig(v, "", log)
	if err != nil {
		return nil, err
	}
	return standalone.ServeConsole(node.ConsoleSetup{
		Values: v, Version: version.Number, Bootstrap: bootstrap, ZooKeeper: zooKeeper, Ready: ready, Log: log,
	})
}

// broker is the other end of standard input and output.
type broker struct {
	mu        sync.Mutex // held from a request to its response
	out       *json.Encoder
	responses chan string
}

func (b *broker) ready() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.out.Encode("ready?"); err != nil {
		return err
	}
	reason, running := <-b.responses
	if !running {
		return errors.New("the broker is stopping")
	}
	if reason != "" {
		return errors.New(reason)
	}
	return nil
}
