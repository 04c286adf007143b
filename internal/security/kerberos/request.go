package kerberos

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"barnabas/internal/base/loginfailure"
)

// Transient is an error that may not recur on a retry, such as a ticket that is not valid yet.
// Kafka's design is not to send such errors to the client, which would treat the failure as final.
// Since Java 16, however, Kafka cannot tell them from other errors.
type Transient string

func (t Transient) Error() string { return string(t) }

const (
	errReplay      = Transient("the request is a replay")
	errNotYetValid = Transient("the ticket is not valid yet")
)

var (
	errTicketExpired = errors.New("the ticket has " + loginfailure.Expired)
	errClockSkew     = errors.New("the clocks of client and broker differ by more than clockskew")
	errOtherClient   = errors.New("ticket and authenticator name different clients")
	errNoFlags       = errors.New("the authenticator has no GSS-API checksum")
)

// request is a verified AP_REQ: the client has a ticket for this service and its session key.
type request struct {
	client     Name
	session    types.EncryptionKey // the ticket's session key
	key        contextKey          // protects the remaining tokens of the exchange
	mutual     bool                // the client requests mutual authentication
	clientTime time.Time           // the authenticator's time, in whole seconds
	micros     int
	// ciphertext is the encrypted authenticator. The replay cache identifies a request by it,
	// because the other parts of a request could be altered in transit.
	ciphertext []byte
	// sequence is the client's initial sequence number. The service starts from it too.
	sequence uint64
}

// openRequest verifies an AP_REQ (RFC 4120, 3.2.3). As in Java, the ticket may name any service as
// long as this service's key decrypts it, because services have aliases. Addresses in tickets and
// channel bindings are ignored, also as in Java.
func openRequest(message []byte, keys *keytab.Keytab, service Name, now time.Time, skew time.Duration) (r *request, err error) {
	err = withPanicAsError(func() error {
		r, err = verifyRequest(message, keys, service, now, skew)
		return err
	})
	return r, err
}

func verifyRequest(message []byte, keys *keytab.Keytab, service Name, now time.Time, skew time.Duration) (*request, error) {
	var req messages.APReq
	if err := req.Unmarshal(message); err != nil {
		return nil, err
	}
	ticket, err := openTicket(&req.Ticket, keys, service)
	if err != nil {
		return nil, fmt.Errorf("ticket: %w", err)
	}
	plain, err := decrypt(req.EncryptedAuthenticator, ticket.Key, keyusage.AP_REQ_AUTHENTICATOR)
	if err != nil {
		return nil, fmt.Errorf("authenticator: %w", err)
	}
	var authenticator types.Authenticator
	if err := authenticator.Unmarshal(plain); err != nil {
		return nil, fmt.Errorf("authenticator: %w", err)
	}
	r := &request{session: ticket.Key, key: contextKey{EncryptionKey: ticket.Key}, clientTime: authenticator.CTime,
		micros: authenticator.Cusec, ciphertext: req.EncryptedAuthenticator.Cipher,
		sequence: uint64(uint32(authenticator.SeqNumber))}
	if r.client, err = nameOf(ticket.CName, ticket.CRealm); err != nil {
		return nil, err
	}
	if !authenticator.CName.Equal(ticket.CName) || authenticator.CRealm != ticket.CRealm {
		return nil, errOtherClient
	}
	if err := checkTimes(ticket, authenticator.CTime.Add(time.Duration(authenticator.Cusec)*time.Microsecond), now, skew); err != nil {
		return nil, err
	}
	// The authenticator's checksum field carries the GSS-API options (RFC 4121, 4.1.1): length and
	// hash of the channel bindings, and flags.
	if authenticator.Cksum.CksumType != chksumtype.GSSAPI || len(authenticator.Cksum.Checksum) < 24 {
		return nil, errNoFlags
	}
	r.mutual = binary.LittleEndian.Uint32(authenticator.Cksum.Checksum[20:])&gssapi.ContextFlagMutual != 0
	if authenticator.SubKey.KeyType != 0 {
		if err := checkKey(authenticator.SubKey); err != nil {
			return nil, fmt.Errorf("subkey: %w", err)
		}
		r.key.EncryptionKey = authenticator.SubKey
	}
	return r, nil
}

func openTicket(t *messages.Ticket, keys *keytab.Keytab, service Name) (*messages.EncTicketPart, error) {
	if !isSupportedType(t.EncPart.EType) {
		return nil, fmt.Errorf("encryption type %d is not supported; use AES", t.EncPart.EType)
	}
	key, _, err := keys.GetEncryptionKey(service.principal(), service.Realm, t.EncPart.KVNO, t.EncPart.EType)
	if err != nil {
		return nil, fmt.Errorf("for %s: %w", t.SName.PrincipalNameString(), err)
	}
	if err := checkKey(key); err != nil {
		return nil, err
	}
	plain, err := decrypt(t.EncPart, key, keyusage.KDC_REP_TICKET)
	if err != nil {
		return nil, fmt.Errorf("for %s: %w", t.SName.PrincipalNameString(), err)
	}
	part := &messages.EncTicketPart{}
	if err := part.Unmarshal(plain); err != nil {
		return nil, err
	}
	return part, checkKey(part.Key)
}

// checkTimes checks the authenticator's time and the ticket's validity period, allowing for clock
// skew.
func checkTimes(t *messages.EncTicketPart, made, now time.Time, skew time.Duration) error {
	if away := now.Sub(made); away > skew || away < -skew {
		return errClockSkew
	}
	if t.StartTime.Sub(now) > skew || types.IsFlagSet(&t.Flags, flags.Invalid) {
		// A ticket without a start time is valid from when it was issued.
		return errNotYetValid
	}
	if now.Sub(t.EndTime) > skew {
		return errTicketExpired
	}
	return nil
}

// reply builds the AP_REP, which proves that the service could decrypt the ticket: the client's
// timestamp, encrypted with the session key.
func (r *request) reply() ([]byte, error) {
	return sealReply(messages.EncAPRepPart{CTime: r.clientTime.UTC(), Cusec: r.micros, SequenceNumber: int64(r.sequence)}, r.session)
}

func sealReply(part messages.EncAPRepPart, session types.EncryptionKey) ([]byte, error) {
	plain, err := asn1.Marshal(part)
	if err != nil {
		return nil, err
	}
	sealed, err := crypto.GetEncryptedData(asn1tools.AddASNAppTag(plain, asnAppTag.EncAPRepPart), session, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return nil, err
	}
	message, err := asn1.Marshal(messages.APRep{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: sealed})
	return asn1tools.AddASNAppTag(message, asnAppTag.APREP), err
}
