package listeners

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// nameLookupTimeout is how long a start waits for a name server that does not respond.
const nameLookupTimeout = 10 * time.Second

// machineName returns the host name to advertise for a listener that has no configured host. The
// name is resolved once, so that a DNS outage cannot change it.
var machineName = sync.OnceValues(func() (string, error) {
	host, err := os.Hostname()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), nameLookupTimeout)
	defer cancel()
	return canonicalName(ctx, net.DefaultResolver, host), nil
})

// nameService is what canonicalName needs of a net.Resolver.
type nameService interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	LookupAddr(ctx context.Context, addr string) ([]string, error)
}

// canonicalName returns the reverse DNS name of host's address, if that name resolves to the same
// address. Kafka advertises this name, so certificates and Kerberos principals use it, and clients
// in other domains cannot resolve the short one. Where Kafka would advertise the bare address or
// localhost, it returns host.
func canonicalName(ctx context.Context, names nameService, host string) string {
	for _, network := range []string{"ip4", "ip6"} { // IPv4 first, as Java does
		addresses, _ := names.LookupNetIP(ctx, network, host)
		if len(addresses) == 0 {
			continue
		}
		own := addresses[0].Unmap()
		found, _ := names.LookupAddr(ctx, own.String())
		if len(found) == 0 || strings.HasPrefix(found[0], "localhost") {
			return host
		}
		back, _ := names.LookupNetIP(ctx, network, found[0])
		if !slices.ContainsFunc(back, func(a netip.Addr) bool { return a.Unmap() == own }) {
			return host
		}
		return strings.TrimSuffix(found[0], ".")
	}
	return host
}
