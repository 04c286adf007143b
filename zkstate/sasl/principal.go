package sasl

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"barnabas/internal/security/kerberos"
)

// At returns a copy of login for the server at the address peer. If one host name resolves to
// several servers, only the address tells which server's Kerberos principal is needed.
func At(login Login, peer net.Addr) Login {
	k, ok := login.(Kerberos)
	if !ok {
		return login
	}
	k.peer, _, _ = net.SplitHostPort(peer.String())
	return k
}

// ticket gets a ticket for the first of the server's possible principals that the KDC knows.
func (k Kerberos) ticket(ctx context.Context, server string) (kerberos.Ticket, error) {
	var errs []error
	for _, host := range k.hosts(ctx, server, net.DefaultResolver) {
		ticket, err := k.Tickets.For(ctx, k.Service, host)
		if err == nil {
			return ticket, nil
		}
		errs = append(errs, err)
	}
	return kerberos.Ticket{}, errors.Join(errs...)
}

// hosts are the hosts that the server's principal may name: the canonical name, which ZooKeeper's
// Java client uses, then the name in the connect string.
func (k Kerberos) hosts(ctx context.Context, server string, lookup kerberos.Lookup) []string {
	if k.Host != "" {
		return []string{kerberos.ServiceHost(ctx, k.Host, lookup)}
	}
	given := kerberos.ServiceHost(ctx, server, lookup)
	if k.KeepHostName || k.peer == "" {
		return []string{given}
	}
	if canonical := canonicalName(ctx, k.peer, lookup); canonical != "" && canonical != given {
		return []string{canonical, given}
	}
	return []string{given}
}

// canonicalName returns the reverse DNS name of an address if that name resolves back to the
// address, and "" otherwise.
func canonicalName(ctx context.Context, address string, lookup kerberos.Lookup) string {
	// Limit the lookup, so that slow DNS leaves time to get the ticket.
	ctx, cancel := context.WithTimeout(ctx, ticketTimeout/4)
	defer cancel()
	names, _ := lookup.LookupAddr(ctx, address)
	if len(names) == 0 {
		return ""
	}
	if addresses, _ := lookup.LookupHost(ctx, names[0]); !slices.Contains(addresses, address) {
		return ""
	}
	return strings.ToLower(strings.TrimSuffix(names[0], "."))
}
