package cli

import (
	"net/netip"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/host/ports"
)

func TestTheQuickstartKeepsTheFreePortsThatItHasPicked(t *testing.T) {
	q := quickstart{layout: newLayout(0, 0, 0).resize(2, nil), reserved: new(ports.Reservations)}
	defer q.reserved.Release()
	require.NoError(t, q.choosePorts())
	added, err := q.claimBrokerPort(q.layout.next())
	require.NoError(t, err)

	var others ports.Reservations
	defer others.Release()
	for _, address := range []string{q.zkAddr, q.addrs[1], q.addrs[2], added} {
		_, err := others.Reserve(int(netip.MustParseAddrPort(address).Port()))
		assert.ErrorIs(t, err, syscall.EADDRINUSE, address)
	}
}
