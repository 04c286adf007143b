package ssl

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
)

// Handshake runs a handshake between two configurations in memory, and returns why it failed. There
// is no host, so the name in the server's certificate is not checked.
func Handshake(client, server *tls.Config) error {
	if verify := client.VerifyConnection; verify != nil {
		client = client.Clone()
		client.VerifyConnection = func(state tls.ConnectionState) error {
			if err := verify(state); !errors.As(err, &x509.HostnameError{}) {
				// The host name is checked last, so a HostnameError means that all else passed.
				return err
			}
			return nil
		}
	}
	// A relay between two pipes lets one side send an alert while the other is still writing.
	clientEnd, clientRelay := net.Pipe()
	serverEnd, serverRelay := net.Pipe()
	relay := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
		_, _ = io.Copy(io.Discard, from)
	}
	var running sync.WaitGroup
	var serverErr error
	running.Go(func() { relay(serverRelay, clientRelay) })
	running.Go(func() { relay(clientRelay, serverRelay) })
	running.Go(func() {
		serverErr = tls.Server(&memoryConn{Conn: serverEnd}, server).Handshake()
		_ = serverEnd.Close()
	})
	clientErr := tls.Client(clientEnd, client).Handshake()
	if clientErr == nil {
		_, _ = io.Copy(io.Discard, clientEnd) // in TLS 1.3 the server verifies the client last
	}
	_ = clientEnd.Close()
	running.Wait()
	var alert *net.OpError
	if clientErr == nil || serverErr != nil && errors.As(clientErr, &alert) {
		// The client saw no error, or only the server's alert, so the server's error has the cause.
		return serverErr
	}
	return clientErr
}

// memoryConn is the server's end of the in-memory connection in Handshake. It has the
// BeforeNextWrite method that negotiation.forceAllowedTLS13Suite needs.
type memoryConn struct {
	net.Conn
	beforeWrite func()
}

func (c *memoryConn) BeforeNextWrite(f func()) { c.beforeWrite = f }

func (c *memoryConn) Write(p []byte) (int, error) {
	if f := c.beforeWrite; f != nil {
		c.beforeWrite = nil
		f()
	}
	return c.Conn.Write(p)
}

// CheckReplacement checks a new key store for a running listener. It returns an error if the
// certificate's distinguished name changes or an alternative name is lost, unless
// ssl.allow.dn.changes or ssl.allow.san.changes allows that (KIP-978).
func CheckReplacement(of Settings, current, next *tls.Config) error {
	var subjects, names [2][]string
	for i, c := range []*tls.Config{current, next} {
		for _, own := range c.Certificates {
			leaf, err := x509.ParseCertificate(own.Certificate[0])
			if err != nil {
				return err
			}
			subjects[i] = append(subjects[i], strings.ToLower(leaf.Subject.String()))
			names[i] = append(names[i], alternativeNames(leaf)...)
		}
		slices.Sort(subjects[i])
	}
	if !isTrue(of("ssl.allow.dn.changes")) && !slices.Equal(subjects[0], subjects[1]) {
		return invalidf("ssl.keystore.location", "Keystore DistinguishedName does not match: existing %q, new %q; "+
			"restart the broker with it, or with ssl.allow.dn.changes=true", subjects[0], subjects[1])
	}
	lost := slices.DeleteFunc(names[0], func(name string) bool { return slices.Contains(names[1], name) })
	if !isTrue(of("ssl.allow.san.changes")) && len(lost) > 0 {
		return invalidf("ssl.keystore.location", "Keystore SubjectAltNames do not match: the new one lacks %q; "+
			"restart the broker with it, or with ssl.allow.san.changes=true", strings.Join(lost, ", "))
	}
	return nil
}

func alternativeNames(c *x509.Certificate) []string {
	names := slices.Concat(c.DNSNames, c.EmailAddresses)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	for _, uri := range c.URIs {
		names = append(names, uri.String())
	}
	return names
}
