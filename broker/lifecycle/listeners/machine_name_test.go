package listeners

import (
	"context"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"
)

// fakeDNSZone is a fake DNS zone with forward and reverse entries.
type fakeDNSZone map[string]string

func (z fakeDNSZone) LookupNetIP(_ context.Context, network, host string) ([]netip.Addr, error) {
	a, err := netip.ParseAddr(z[host])
	if err != nil || a.Is4() != (network == "ip4") {
		return nil, assert.AnError
	}
	return []netip.Addr{a}, nil
}

func (z fakeDNSZone) LookupAddr(_ context.Context, addr string) ([]string, error) {
	if z[addr] == "" {
		return nil, assert.AnError
	}
	return []string{z[addr]}, nil
}

func TestTheCanonicalHostNameIsAdvertised(t *testing.T) {
	for _, c := range []struct {
		names fakeDNSZone
		want  string
	}{
		{fakeDNSZone{"k1": "192.0.2.1", "192.0.2.1": "k1.example.org.", "k1.example.org.": "192.0.2.1"}, "k1.example.org"},
		{fakeDNSZone{"k1": "2001:db8::1", "2001:db8::1": "k1.example.org", "k1.example.org": "2001:db8::1"}, "k1.example.org"},
		{fakeDNSZone{"k1": "192.0.2.1", "192.0.2.1": "stale.example.org.", "stale.example.org.": "192.0.2.2"}, "k1"},
		{fakeDNSZone{"k1": "127.0.0.1", "127.0.0.1": "localhost", "localhost": "127.0.0.1"}, "k1"},
		{fakeDNSZone{"k1": "192.0.2.1"}, "k1"},
		{fakeDNSZone{}, "k1"},
	} {
		assert.Equal(t, c.want, canonicalName(t.Context(), c.names, "k1"), "%v", c.names)
	}
}
