package isr

import (
	"barnabas/broker/partition"
)

// Changer changes ISRs, either through the controller or directly in ZooKeeper.
type Changer interface {
	partition.ISRChanger
	// Close fails the pending changes and waits for the Changer's goroutines.
	Close()
}
