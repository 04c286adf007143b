package node

import (
	"errors"
	"fmt"

	"github.com/sirupsen/logrus"

	"barnabas/broker/peer"
	"barnabas/config"
	"barnabas/internal/base/logging"
	"barnabas/zkstate"
)

const consoleListenerKey = "barnabas.console.listener"

// ConsoleSetup is what a console needs of its broker.
type ConsoleSetup struct {
	Values    *config.Values
	Version   string
	Bootstrap string        // the inter-broker listener
	Security  peer.Security // the broker's credentials for it
	ZooKeeper zkstate.Config
	Ready     func() error // returns why the broker is not ready
	Log       *logrus.Entry
}

// serveConsole serves the console, if the config has a listener for it.
func (n *Node) serveConsole(v *config.Values) (err error) {
	if v.String(consoleListenerKey) == "" {
		return nil
	}
	if n.opts.ServeConsole == nil {
		return fmt.Errorf("%s is set, but this program has no console", consoleListenerKey)
	}
	setup := ConsoleSetup{
		Values:   v,
		Version:  n.opts.Version,
		Security: n.broker.BetweenBrokers(),
		Ready:    n.checkRegistered,
		Log:      logging.Part(n.log, "console"),
	}
	if setup.Bootstrap, err = n.broker.AdvertisedBetweenBrokers(); err != nil {
		return err
	}
	if setup.ZooKeeper, err = zooKeeperConfig(v, n.opts.Broker.JavaOptions, setup.Log); err != nil {
		return err
	}
	n.console, err = n.opts.ServeConsole(setup)
	return err
}

func (n *Node) checkRegistered() error {
	if n.broker.BrokerEpoch() < 0 {
		return errors.New("not registered in ZooKeeper")
	}
	return nil
}
