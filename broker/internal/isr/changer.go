package isr

import (
	"barnabas/broker/partition"
)

// Changer is either way of changing an ISR.
type Changer interface {
	partition.ISRChanger
	// Close fails the pending changes and waits for the Changer's goroutines.
	Close()
}
