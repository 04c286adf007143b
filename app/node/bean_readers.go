package node

import (
	"barnabas/broker"
	"barnabas/config"
)

// BeanReaders are the parts that read a broker's MBeans. The node calls their methods in this order.
// After a failed start it may leave out all but Close.
type BeanReaders interface {
	// Attach is called when the broker exists, before it registers.
	Attach(*config.Values, *broker.Broker)
	// StartReporting is called when the broker can be measured.
	StartReporting()
	// StopReporting comes before the broker's shutdown, since a reporter is one of its clients.
	StopReporting()
	// Close comes after the broker's shutdown, so that its progress can be watched.
	Close() error
}
