package lane

import (
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/host/ports"
)

// No port of a range is handed out again, even if nothing listens on it yet.
func TestNoPortOfARangeIsReused(t *testing.T) {
	mine := map[int]bool{}
	for range 100 {
		first := Ports(t, 6)
		for port := first; port < first+6; port++ {
			assert.False(t, mine[port], "port %d", port)
			mine[port] = true
		}
	}
}

func TestThePortsOfAnEndedTestAreReleased(t *testing.T) {
	var used []int
	t.Run("user", func(t *testing.T) { used = []int{Port(t), Port(t), Port(t)} })
	var later ports.Reservations
	defer later.Release()
	// Another test process may have taken one of them already.
	assert.True(t, slices.ContainsFunc(used, func(port int) bool {
		_, err := later.Reserve(port)
		return err == nil
	}))
}

// The kernel holds the reservation, so this also holds for another test process.
func TestNobodyElseCanReserveAPortOfARange(t *testing.T) {
	first := Ports(t, 3)
	var others ports.Reservations
	defer others.Release()
	for port := first; port < first+3; port++ {
		_, err := others.Reserve(port)
		assert.ErrorIs(t, err, syscall.EADDRINUSE)
	}
}
