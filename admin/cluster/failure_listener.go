package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/diagnose/requestfailure"
)

// checkListeners returns the first failed address that shows the security protocol which the client
// suspects. earlier is the client's guess for the command's own request: the check's request may have
// ended too soon for a guess.
func (c *Cluster) checkListeners(ctx context.Context, failures map[string]error, earlier requestfailure.Mismatch) requestfailure.Listener {
	for _, address := range slices.Sorted(maps.Keys(failures)) {
		suspected := requestfailure.Listener{Address: address, Mismatch: cmp.Or(requestfailure.Guess(failures[address]), earlier)}
		shown := false
		switch suspected.Mismatch {
		case requestfailure.NeedsTLS:
			shown = servesTLS(ctx, address)
		case requestfailure.NeedsPlaintext:
			shown = servesPlaintext(ctx, address)
		case requestfailure.NeedsSASL:
			suspected.Mechanisms, _ = withFreshClient(ctx, c.client, address, saslMechanisms)
			shown = len(suspected.Mechanisms) > 0
		}
		if shown {
			return suspected
		}
	}
	return requestfailure.Listener{}
}

// saslMechanisms returns the mechanisms of a listener that waits for a login, and none otherwise.
// Such a listener lists them when it refuses a handshake.
func saslMechanisms(ctx context.Context, via *kgo.Broker) ([]string, error) {
	resp, err := (&kmsg.SASLHandshakeRequest{Mechanism: "NONE"}).RequestWith(ctx, via)
	if err != nil || resp.ErrorCode != kerr.UnsupportedSaslMechanism.Code {
		return nil, err
	}
	return resp.SupportedMechanisms, nil
}

// servesPlaintext reports whether an address responds to ApiVersions without TLS.
func servesPlaintext(ctx context.Context, address string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	const correlationID = 0x0b
	_, err = conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), correlationID))
	if err != nil {
		return false
	}
	header := make([]byte, 8) // the size, and the correlation id
	_, err = io.ReadFull(conn, header)
	return err == nil && slices.Equal(header[4:], []byte{0, 0, 0, correlationID})
}

// servesTLS reports whether an address takes part in a TLS handshake. A certificate that this
// machine does not trust shows that as well as a trusted one.
func servesTLS(ctx context.Context, address string) bool {
	conn, err := new(tls.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close()
		return true
	}
	var untrusted *tls.CertificateVerificationError
	var alert *net.OpError
	return errors.As(err, &untrusted) || errors.As(err, &alert) && alert.Op == "remote error"
}
