package kerberos

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// Ticket is a Kerberos ticket with its session key.
type Ticket struct {
	ticket     messages.Ticket
	key        types.EncryptionKey
	client     types.PrincipalName
	realm      string // the client's realm
	start, end time.Time
}

// Initiation is the client's side of an exchange; see Acceptance. The client requests mutual
// authentication and no security layer.
type Initiation struct {
	stage         stage
	session       types.EncryptionKey // the ticket's session key
	authenticator types.Authenticator
	key           contextKey
	sequence      uint64
}

var (
	errMutualAuth    = errors.New("mutual authentication failed: the server did not prove that it is the ticket's service")
	errLayerRequired = errors.New("the server requires a SASL security layer, which Kafka does not support")
)

// Initiate starts the client's side of a GSSAPI exchange, and returns the first token to send.
func Initiate(t Ticket) (*Initiation, []byte, error) {
	if err := checkKey(t.key); err != nil {
		return nil, nil, err
	}
	authenticator, err := types.NewAuthenticator(t.realm, t.client)
	if err != nil {
		return nil, nil, err
	}
	if err := authenticator.GenerateSeqNumberAndSubKey(t.key.KeyType, keySize(t.key.KeyType)); err != nil {
		return nil, nil, err
	}
	authenticator.CTime = authenticator.CTime.Truncate(time.Second) // the microseconds are in Cusec
	// The GSS-API options hold the length of the channel bindings, their hash (zero, since there
	// are none) and the flags (RFC 4121, 4.1.1).
	options := make([]byte, 24)
	binary.LittleEndian.PutUint32(options, 16)
	binary.LittleEndian.PutUint32(options[20:], gssapi.ContextFlagMutual|gssapi.ContextFlagReplay|gssapi.ContextFlagSequence|gssapi.ContextFlagInteg)
	authenticator.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: options}
	request, err := messages.NewAPReq(t.ticket, t.key, authenticator)
	if err != nil {
		return nil, nil, err
	}
	types.SetFlag(&request.APOptions, flags.APOptionMutualRequired)
	message, err := request.Marshal()
	x := &Initiation{session: t.key, authenticator: authenticator, key: contextKey{EncryptionKey: authenticator.SubKey},
		sequence: uint64(authenticator.SeqNumber)}
	return x, frame(requestToken, message), err
}

// Step takes the service's token and returns the client's response. done is true if that response
// ends the exchange.
func (x *Initiation) Step(challenge []byte) (done bool, response []byte, err error) {
	switch x.stage {
	case expectRequest:
		x.stage = expectEmptyToken
		return false, []byte{}, x.verify(challenge)
	case expectEmptyToken:
		x.stage = complete
		response, err = x.chooseSecurityLayer(challenge)
		return true, response, err
	}
	return false, nil, errComplete
}

// verify checks the AP_REP, which proves that the service could decrypt the ticket.
func (x *Initiation) verify(token []byte) error {
	kind, message, err := unframe(token)
	if err != nil {
		return err
	}
	if kind == errorToken {
		var krbErr messages.KRBError
		if err := withPanicAsError(func() error { return krbErr.Unmarshal(message) }); err != nil {
			return err
		}
		return fmt.Errorf("the server returned an error: %w", krbErr)
	}
	if kind != replyToken {
		return fmt.Errorf("%w: token type %x, expected AP-REP", errToken, kind)
	}
	return withPanicAsError(func() error { return x.checkAPRep(message) })
}

func (x *Initiation) checkAPRep(message []byte) error {
	var reply messages.APRep
	if err := reply.Unmarshal(message); err != nil {
		return err
	}
	plain, err := decrypt(reply.EncPart, x.session, keyusage.AP_REP_ENCPART)
	if err != nil {
		return err
	}
	var part messages.EncAPRepPart
	if err := part.Unmarshal(plain); err != nil {
		return err
	}
	if !part.CTime.Equal(x.authenticator.CTime) || part.Cusec != x.authenticator.Cusec {
		return errMutualAuth
	}
	if part.Subkey.KeyType != 0 {
		if err := checkKey(part.Subkey); err != nil {
			return err
		}
		x.key = contextKey{EncryptionKey: part.Subkey, chosen: true}
	}
	return nil
}

// chooseSecurityLayer responds to the security layer offer.
func (x *Initiation) chooseSecurityLayer(token []byte) ([]byte, error) {
	offer, err := x.key.unwrap(acceptor, token)
	if err != nil {
		return nil, err
	}
	if len(offer) != 4 || offer[0]&noSecurityLayer == 0 {
		return nil, errLayerRequired
	}
	return x.key.wrap(initiator, x.sequence, []byte{noSecurityLayer, 0, 0, 0})
}
