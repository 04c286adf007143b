package cli

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sirupsen/logrus"

	"barnabas/app/node"
	"barnabas/app/standalone"
	"barnabas/app/webconsole"
	"barnabas/config"
	"barnabas/internal/base/logging"
	"barnabas/tools/input/quickstartfile"
)

const consoleListener = "barnabas.console.listener"

// accessPoints are the ways into a quickstart's cluster that outlive any one broker: the console, and
// the file that leads commands to the brokers.
type accessPoints struct {
	log *logrus.Entry

	mu      sync.Mutex
	brokers []string             // their addresses
	file    *quickstartfile.File // nil if it cannot be written
	console *webconsole.Server   // nil if this process serves none
}

// publish writes the file. A cluster is of use without it, as on a file system without locks.
func (a *accessPoints) publish(data, control string, brokers []string) {
	file, err := quickstartfile.Create(data, control)
	if err != nil {
		a.log.Warnf("Commands such as stop-broker cannot find this quickstart: %v", err)
	}
	a.mu.Lock()
	a.file = file
	a.mu.Unlock()
	for _, address := range brokers {
		a.addBroker(address)
	}
}

// addBroker makes an address known to the commands and the console, unless it is already.
func (a *accessPoints) addBroker(address string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if slices.Contains(a.brokers, address) {
		return
	}
	a.brokers = append(a.brokers, address)
	if a.file != nil {
		if err := a.file.AddBroker(address); err != nil {
			a.log.Warnf("Commands cannot find the broker at %s by default: %v", address, err)
		}
	}
	if a.console != nil {
		if err := a.console.SetSeeds(a.brokers); err != nil {
			a.log.Warnf("The console cannot bootstrap from the broker at %s: %v", address, err)
		}
	}
}

// serveConsole serves the console as broker 1 would, so the brokers' console configs apply to it.
func (a *accessPoints) serveConsole(q quickstart) error {
	values, err := config.New(q.consoleBrokerConfig())
	if err != nil || values.String(consoleListener) == "" || q.secured {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	setup := node.ConsoleSetup{Values: values, Version: q.version, Bootstrap: strings.Join(a.brokers, ","), Log: logging.Part(a.log, "console")}
	if setup.ZooKeeper, err = node.ZooKeeperConfig(values, setup.Log); err != nil {
		return err
	}
	a.console, err = standalone.OpenConsole(setup)
	return err
}

func (a *accessPoints) close() (err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.console != nil {
		err = a.console.Close()
		a.console = nil
	}
	if a.file != nil {
		a.file.Remove()
		a.file = nil
	}
	return err
}

// consoleConfigs returns the configs of --console-port, with the overrides, which take precedence.
func (q quickstart) consoleConfigs() map[string]string {
	configs := map[string]string{}
	if q.layout.ConsolePort != 0 {
		configs[consoleListener] = loopback(q.layout.ConsolePort)
		configs["barnabas.console.cluster.name"] = "quickstart"
	}
	if q.consoleLogin.file != "" {
		configs[consoleUsers] = q.consoleLogin.file
	}
	if q.demo {
		configs["barnabas.console.history.interval.ms"] = demoSampleMs
	}
	maps.Copy(configs, q.layout.Overrides)
	return configs
}

// consoleBrokerConfig returns the config that broker 1 would have if it served the console.
func (q quickstart) consoleBrokerConfig() map[string]string {
	configs := q.brokerConfig(1)
	maps.Copy(configs, q.consoleConfigs())
	return configs
}
