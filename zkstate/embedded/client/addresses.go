package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"time"
)

// Resolver looks up the addresses of a host; net.DefaultResolver is one.
type Resolver interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
}

// DialAny connects to one of the addresses of server, host:port, chosen at random as ZooKeeper's
// Java client does. One name often stands for a whole ensemble, and a member without quorum accepts
// connections too. Addresses that do not accept are passed over, each within its share of ctx.
func DialAny(ctx context.Context, resolver Resolver, server string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(server)
	if err != nil {
		return nil, err
	}
	addresses, err := resolver.LookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	if len(addresses) == 0 {
		return nil, &net.DNSError{Err: "no address", Name: host, IsNotFound: true}
	}
	var errs []error
	for tried, i := range rand.Perm(len(addresses)) {
		var dialer net.Dialer
		if deadline, limited := ctx.Deadline(); limited {
			dialer.Timeout = time.Until(deadline) / time.Duration(len(addresses)-tried)
		}
		conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(addresses[i], port))
		if err == nil {
			return conn, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}
