package kerberos

import (
	"context"
	"net"
	"strings"
)

// ServiceHost returns the lower-case host of the service principal for host:port, as Java
// determines it. An IP address is resolved to its name, and a short name to its fully qualified
// form if DNS has one.
func ServiceHost(ctx context.Context, addr string, lookup Lookup) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		host = addr
	}
	if net.ParseIP(host) != nil {
		if names, err := lookup.LookupAddr(ctx, host); err == nil && len(names) > 0 {
			host = strings.TrimSuffix(names[0], ".")
		}
		return strings.ToLower(host)
	}
	host = strings.ToLower(host)
	if strings.Contains(host, ".") {
		return host
	}
	addrs, err := lookup.LookupHost(ctx, host)
	if err != nil || len(addrs) == 0 {
		return host
	}
	names, _ := lookup.LookupAddr(ctx, addrs[0])
	for _, name := range names {
		if name = strings.ToLower(strings.TrimSuffix(name, ".")); strings.HasPrefix(name, host+".") {
			return name
		}
	}
	return host
}

// Lookup is the part of net.Resolver that ServiceHost needs.
type Lookup interface {
	LookupAddr(ctx context.Context, addr string) (names []string, err error)
	LookupHost(ctx context.Context, host string) (addrs []string, err error)
}
