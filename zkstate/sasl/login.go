package sasl

import (
	"context"
	"time"

	"barnabas/internal/security/kerberos"
)

// Login is a client's SASL mechanism with its credentials.
type Login interface {
	// Login authenticates a connection to server (host:port), after the ConnectResponse and before
	// any other request. exchange sends a token and returns the server's.
	Login(server string, exchange func(token []byte) ([]byte, error)) error
	// String returns the user or principal name.
	String() string
}

// Kerberos is a login with a Kerberos ticket (GSSAPI, RFC 4752).
type Kerberos struct {
	Tickets *kerberos.Tickets
	Service string // the service name in the servers' principals
	// Who is the client's name, as shown in log and error messages.
	Who string
	// Host is the host part of every server's principal (service/host). If it is empty, each
	// server's own host name is used.
	Host string
	// KeepHostName builds a server's principal from its name in the connect string, instead of from
	// its canonical DNS name.
	KeepHostName bool

	peer string // the IP address of the server, see At
}

func (k Kerberos) String() string { return k.Who }

// ticketTimeout limits the wait for a Kerberos ticket.
const ticketTimeout = 10 * time.Second

// Login implements Login.
func (k Kerberos) Login(server string, exchange func(token []byte) ([]byte, error)) error {
	ctx, cancel := context.WithTimeout(context.Background(), ticketTimeout)
	defer cancel()
	ticket, err := k.ticket(ctx, server)
	if err != nil {
		return err
	}
	x, token, err := kerberos.Initiate(ticket)
	if err != nil {
		return err
	}
	for done := false; ; {
		challenge, err := exchange(token)
		if err != nil || done { // the response to the last token is empty
			return err
		}
		if done, token, err = x.Step(challenge); err != nil {
			return err
		}
	}
}
