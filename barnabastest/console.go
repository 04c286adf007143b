package barnabastest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"barnabas/app/node"
	"barnabas/config"
)

// consoleProgram serves barnabas.console.listener in a child process. It is built on demand, so
// that other tests neither compile nor link the console. Its comment describes the protocol.
const consoleProgram = "barnabas/app/testconsole"

// The go command finds the user's module through these, which a test may change later.
var (
	startDir, _      = os.Getwd()
	startEnvironment = os.Environ()
)

// consoleProcess is a running consoleProgram. It ends with its input, and so with this process.
type consoleProcess struct {
	cmd       *exec.Cmd
	input     io.WriteCloser
	responded chan struct{} // closed at the end of its output
}

func startConsole(setup node.ConsoleSetup, log io.Writer) (io.Closer, error) {
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("go", "run", consoleProgram, dir, setup.Bootstrap)
	cmd.Dir = startDir
	cmd.Env = startEnvironment
	cmd.Stderr = log
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, errors.Join(err, input.Close())
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("barnabas.console.listener needs the go command to build the console: %w", err)
	}
	to := json.NewEncoder(input)
	from := json.NewDecoder(output)
	_ = to.Encode(consoleConfigs(setup.Values)) // if the program has ended, the read fails too
	var failure string
	if err := from.Decode(&failure); err != nil {
		_ = input.Close()
		return nil, fmt.Errorf("barnabas.console.listener: go run %s failed (%v); the cause is in the logs", consoleProgram, cmd.Wait())
	}
	if failure != "" {
		return nil, errors.Join(errors.New(failure), cmd.Wait())
	}
	p := &consoleProcess{cmd: cmd, input: input, responded: make(chan struct{})}
	go p.reportReadiness(from, to, setup.Ready)
	return p, nil
}

func consoleConfigs(v *config.Values) map[string]string {
	configs := map[string]string{}
	for _, name := range v.Names() {
		if strings.HasPrefix(name, "barnabas.console.") || strings.HasPrefix(name, "zookeeper.") || name == "log.dirs" {
			configs[name], _ = v.Lookup(name)
		}
	}
	return configs
}

func (p *consoleProcess) reportReadiness(from *json.Decoder, to *json.Encoder, ready func() error) {
	defer close(p.responded)
	for from.Decode(new(string)) == nil {
		reason := ""
		if err := ready(); err != nil {
			reason = err.Error()
		}
		_ = to.Encode(reason) // fails only after Close
	}
}

func (p *consoleProcess) Close() error {
	_ = p.input.Close()
	<-p.responded
	if err := p.cmd.Wait(); err != nil {
		return fmt.Errorf("the console has failed: %w", err)
	}
	return nil
}
