package kerberos

import (
	"errors"
	"fmt"
	"time"
)

// Service configures an Acceptor.
type Service struct {
	// ConfigFile is the path of krb5.conf.
	ConfigFile string
	// Principal is the service principal, such as kafka/host@REALM. The realm defaults to that of
	// krb5.conf.
	Principal string
	// KeyTable is the path of the service's keytab.
	KeyTable string
	// Rules is sasl.kerberos.principal.to.local.rules.
	Rules []string
	// Replays is the replay cache, shared by all acceptors with the same keys.
	Replays *Replays
	Now     func() time.Time
}

// Acceptor is the service's side of GSSAPI. It may be used by many exchanges at a time.
type Acceptor struct {
	name    Name
	keys    keytabFile
	rules   *Rules
	skew    time.Duration
	replays *Replays
	now     func() time.Time
}

// NewAcceptor reads krb5.conf and checks that the keytab has a usable key for the principal.
func NewAcceptor(s Service) (*Acceptor, error) {
	conf, err := readKrb5Conf(s.ConfigFile)
	if err != nil {
		return nil, err
	}
	a := &Acceptor{keys: keytabFile{file: s.KeyTable}, skew: conf.LibDefaults.Clockskew, replays: s.Replays, now: s.Now}
	if a.name, err = ParseName(s.Principal, conf.LibDefaults.DefaultRealm); err != nil {
		return nil, err
	}
	if a.rules, err = ParseRules(s.Rules, conf.LibDefaults.DefaultRealm); err != nil {
		return nil, err
	}
	return a, a.keys.check(a.name)
}

// Begin starts the service's side of a GSSAPI exchange with one client.
func (a *Acceptor) Begin() *Acceptance { return &Acceptance{acceptor: a} }

// Acceptance is the service's side of one client's exchange:
//
//	client: AP_REQ         service: AP_REP, if the client requests mutual authentication
//	client: empty token    service: wrapped security layers (none) and maximum message size (0)
//	client: wrapped choice of security layer, maximum message size and authorization id
type Acceptance struct {
	acceptor *Acceptor
	stage    stage
	request  *request
}

type stage int8

const (
	expectRequest stage = iota
	expectEmptyToken
	expectLayerChoice
	complete
)

// noSecurityLayer is the SASL option "no security layer": later traffic is neither signed nor
// encrypted by GSSAPI. Kafka supports no other.
const noSecurityLayer = 1

var (
	errComplete           = errors.New("the GSSAPI exchange is already complete")
	errLayer              = errors.New("the client requested a SASL security layer that was not offered")
	errUnexpectedResponse = errors.New("unexpected GSSAPI response from the client")
)

// Step takes the client's token and returns the response, or nil for none. A non-empty client is
// the authenticated principal's short name, and ends the exchange. An error ends it too. The
// authorization id is ignored, as in Kafka: the client acts as its authenticated principal.
func (x *Acceptance) Step(token []byte) (response []byte, client string, err error) {
	switch stage := x.stage; {
	case stage == expectRequest:
		response, err = x.accept(token)
	case stage == expectEmptyToken && len(token) != 0:
		err = errUnexpectedResponse
	case stage == expectEmptyToken:
		response, err = x.offerSecurityLayer()
	case stage == expectLayerChoice:
		client, err = x.checkLayerChoice(token)
	default:
		err = errComplete
	}
	if err != nil || client != "" {
		x.stage = complete
	}
	return response, client, err
}

func (x *Acceptance) accept(token []byte) ([]byte, error) {
	kind, message, err := unframe(token)
	if err != nil {
		return nil, err
	}
	if kind != requestToken {
		return nil, fmt.Errorf("%w: token type %x, expected AP-REQ", errToken, kind)
	}
	a := x.acceptor
	keys, err := a.keys.read()
	if err != nil {
		return nil, err
	}
	now := a.now()
	if x.request, err = openRequest(message, keys, a.name, now, a.skew); err != nil {
		return nil, err
	}
	// The replay cache needs to keep the authenticator only for twice the allowed clock skew. After
	// that, its timestamp is rejected anyway.
	if a.replays.seen(x.request.ciphertext, now, 2*a.skew) {
		return nil, errReplay
	}
	if !x.request.mutual {
		return x.offerSecurityLayer()
	}
	reply, err := x.request.reply()
	if err != nil {
		return nil, err
	}
	x.stage = expectEmptyToken
	return frame(replyToken, reply), nil
}

// offerSecurityLayer returns the security layer offer: one byte of layers and three of maximum
// message size, which is 0 without a layer.
func (x *Acceptance) offerSecurityLayer() ([]byte, error) {
	x.stage = expectLayerChoice
	return x.request.key.wrap(acceptor, x.request.sequence, []byte{noSecurityLayer, 0, 0, 0})
}

func (x *Acceptance) checkLayerChoice(token []byte) (client string, err error) {
	choice, err := x.request.key.unwrap(initiator, token)
	if err != nil {
		return "", fmt.Errorf("%s: %w", x.request.client, err)
	}
	if len(choice) < 4 || choice[0]&noSecurityLayer == 0 {
		return "", fmt.Errorf("%s: %w", x.request.client, errLayer)
	}
	return x.acceptor.rules.ShortName(x.request.client)
}
