package lane

import (
	"math/rand/v2"
	"testing"

	"barnabas/internal/host/ports"
)

// The ports of tests are below the ephemeral range (32768 and up on Linux). A reservation does not
// reach into another network namespace, where an outgoing connection could take a higher port first.
const (
	firstPort = 15000
	portCount = 17000
)

// Port returns a port of 127.0.0.1 that is reserved until the test ends.
func Port(t testing.TB) int {
	t.Helper()
	return Ports(t, 1)
}

// Ports is like Port, but for n consecutive ports, and returns the first.
func Ports(t testing.TB, n int) int {
	t.Helper()
	var reserved ports.Reservations
	t.Cleanup(reserved.Release)
	var err error
	for range 1000 {
		first := firstPort + rand.IntN(portCount-n)
		err = reserveRange(&reserved, first, n)
		if err == nil {
			reserved.AllowListeners()
			return first
		}
		reserved.Release()
	}
	t.Fatalf("cannot reserve %d consecutive ports: %v", n, err)
	return 0
}

func reserveRange(reserved *ports.Reservations, first, n int) error {
	for port := first; port < first+n; port++ {
		if _, err := reserved.Reserve(port); err != nil {
			return err
		}
	}
	return nil
}
