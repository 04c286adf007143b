// Package loginfailure has the phrases by which tools recognize why a client could not log in.
//
// A broker reports that reason only as text, and the tool may be of another release. So the phrases
// are part of the wire format, and must not change.
package loginfailure

// Each is a part of the reason.
const (
	UnexpectedTLS        = "the client uses TLS and this listener does not"
	UnexpectedSASL       = "the client uses SASL and this listener does not"
	MissingSASL          = "expected a SASL handshake"
	UnsupportedMechanism = "unsupported SASL mechanism"
	Handshake            = "SSL handshake failed" // the error of crypto/tls follows
	// Expired is said of a certificate, token, ticket or SASL session. crypto/x509 uses the same word.
	Expired = "expired"
)
