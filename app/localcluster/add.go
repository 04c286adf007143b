package localcluster

import (
	"context"
	"errors"
	"fmt"
)

// AddBroker starts a broker with the next id and the same defaults as the others. A nil port is the
// one that Config.Port gives that id, and 0 is a free one. It must not run at the same time as Addrs.
func (c *Cluster) AddBroker(ctx context.Context, port *int) (id int, addr string, err error) {
	err = c.change(ctx, func(context.Context) error {
		b, err := c.nextBroker(port)
		if err != nil {
			return err
		}
		if err := c.startProcess(b); err != nil {
			return err
		}
		c.brokers = append(c.brokers, b)
		c.faults.AddBroker()
		id = b.id
		addr = b.addr
		return nil
	})
	return id, addr, err
}

func (c *Cluster) nextBroker(chosenPort *int) (*broker, error) {
	if len(c.brokers) == maxBrokers {
		return nil, fmt.Errorf("a cluster has at most %d brokers", maxBrokers)
	}
	port := 0
	switch {
	case chosenPort != nil:
		port = *chosenPort
	case c.cfg.Port != 0:
		port = c.cfg.Port + len(c.brokers)
	}
	b := &broker{id: len(c.brokers) + 1, addr: c.ports.address(port), internalAddr: c.ports.address(0)}
	for _, other := range c.brokers {
		if b.addr == other.addr || b.addr == other.internalAddr {
			return nil, fmt.Errorf("port %d belongs to broker %d", port, other.id)
		}
	}
	security, err := c.cfg.Security.brokerConfigs()
	if err == nil {
		b.values, err = c.brokerConfig(b, security)
	}
	return b, errors.Join(c.ports.allowListeners(), err)
}
