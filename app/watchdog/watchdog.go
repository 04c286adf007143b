// Package watchdog closes the ZooKeeper session of a broker that was killed. Otherwise the broker's
// partitions would have no leader until the session times out.
//
// The watchdog is a child process that reads from a pipe, of which only the broker holds the write
// end. The kernel closes that end when the broker exits, for whatever reason, and the watchdog then
// closes the session. So a live broker must never close the pipe, nor let the garbage collector do
// so; Stop kills the watchdog first. If both die at once, as in a power failure or when a container
// is killed, the session times out as usual.
package watchdog

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/config"
	"barnabas/zkstate"
)

// Command is the hidden command that runs the watchdog process.
const Command = "last-will"

const writeTimeout = time.Second

// message is sent to the watchdog as a line of JSON for each session. The last complete line
// counts.
type message struct {
	Configs  map[string]string `json:"settings"` // the broker's zookeeper.* configs
	Session  int64             `json:"session"`
	Password []byte            `json:"password"`
}

// Watchdog is the broker's handle on its watchdog process.
type Watchdog struct {
	process *exec.Cmd
	exited  chan struct{} // closed when the process has exited
	pipe    *os.File
	configs map[string]string
	log     *logrus.Entry
}

// Start starts the watchdog process. It returns nil if the watchdog is disabled or cannot be
// started; the methods of a nil Watchdog do nothing.
func Start(v *config.Values, log *logrus.Entry) *Watchdog {
	if !v.Bool("barnabas.last.will.enable") {
		return nil
	}
	w, err := startProcess(v, log)
	if err != nil {
		log.WithError(err).Warn("Cannot start the session watchdog; if this broker is killed, " +
			"its partitions have no leader until its ZooKeeper session times out")
		return nil
	}
	return w
}

func startProcess(v *config.Values, log *logrus.Entry) (*Watchdog, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	readEnd, pipe, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer readEnd.Close()
	w := &Watchdog{process: exec.Command(self, Command), exited: make(chan struct{}), pipe: pipe, configs: map[string]string{}, log: log}
	w.process.Stdin = readEnd
	if err := w.process.Start(); err != nil {
		return nil, errors.Join(err, pipe.Close())
	}
	go func() {
		defer close(w.exited)
		_ = w.process.Wait()
	}()
	for _, name := range v.Names() {
		if strings.HasPrefix(name, "zookeeper.") {
			w.configs[name] = v.String(name)
		}
	}
	return w, nil
}

// SetSession tells the watchdog which session to close when this process dies.
func (w *Watchdog) SetSession(key zkstate.SessionKey) {
	if w == nil {
		return
	}
	line, err := json.Marshal(message{Configs: w.configs, Session: key.ID, Password: key.Password})
	if err == nil {
		err = w.pipe.SetWriteDeadline(time.Now().Add(writeTimeout))
	}
	if err == nil {
		_, err = w.pipe.Write(append(line, '\n'))
	}
	if err != nil {
		w.log.WithError(err).Warnf("Cannot pass ZooKeeper session 0x%x to the session watchdog; if this broker is killed, "+
			"its partitions have no leader until the session times out", uint64(key.ID))
	}
}

// Stop kills the watchdog process, after the broker has closed its session itself.
func (w *Watchdog) Stop() {
	if w == nil {
		return
	}
	_ = w.process.Process.Kill()
	<-w.exited
	_ = w.pipe.Close()
}
