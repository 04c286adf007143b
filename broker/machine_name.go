package broker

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

// nameWithin is how long a start waits for a name server that does not answer.
const nameWithin = 10 * time.Second

// machineName is what a listener without a host is published as. It is asked for once, so that it does not change with a name server's health.
var machineName = sync.OnceValues(func() (string, error) {
	host, err := os.Hostname()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), nameWithin)
	defer cancel()
	return canonicalName(ctx, net.DefaultResolver, host), nil
})

// nameService is what canonicalName needs of a net.Resolver.
type nameService interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	LookupAddr(ctx context.Context, addr string) ([]string, error)
}

// canonicalName is the name of host's address, if that name leads back to it. Kafka publishes this one, so certificates and Kerberos principals are made out to it, and clients
// in other domains know no other. Where Kafka would publish the bare address or localhost, host stays.
func canonicalName(ctx context.Context, names nameService, host string) string {
	for _, network := range []string{"ip4", "ip6"} { // in Java's order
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
