package kerberos

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/client"
	krb5 "github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"barnabas/config/textfile"
)

// Account holds a client's Kerberos credentials.
type Account struct {
	// ConfigFile is the path of krb5.conf.
	ConfigFile string
	// Cache is a ticket cache that another program, such as kinit, fills and renews; "" for none.
	// It takes precedence over the keytab.
	Cache string
	// Principal is the client's principal and KeyTable the path of its keytab; "" for none.
	Principal, KeyTable string
	// RenewAfter is the fraction of its lifetime after which a ticket is renewed. 0 means 0.8, as
	// in the Java clients of Kafka and ZooKeeper.
	RenewAfter float64
	Now        func() time.Time
}

// Tickets gets service tickets on demand and caches them while they are valid. It has no background
// goroutine and is safe for concurrent use.
type Tickets struct {
	account Account
	busy    chan struct{} // a lock whose wait can be cancelled
	tgt     Ticket        // the ticket-granting ticket
	cache   map[Name]cachedTicket
}

// cachedTicket is a cached ticket and the time at which to renew it.
type cachedTicket struct {
	Ticket
	renew time.Time
}

const (
	defaultRenewFraction = 0.8
	// renewRetryBackoff is the wait after a failed renewal. It is needed because each attempt
	// blocks all callers.
	renewRetryBackoff = time.Minute
)

// NewTickets returns an empty ticket cache for the account.
func NewTickets(a Account) *Tickets {
	if a.RenewAfter == 0 {
		a.RenewAfter = defaultRenewFraction
	}
	return &Tickets{account: a, busy: make(chan struct{}, 1), cache: map[Name]cachedTicket{}}
}

// Login gets the ticket-granting ticket, so that wrong credentials fail early.
func (t *Tickets) Login(ctx context.Context) error {
	if err := t.lock(ctx); err != nil {
		return err
	}
	defer t.unlock()
	kdcClient, err := t.login()
	if err == nil {
		kdcClient.Destroy()
	}
	return err
}

// For returns a ticket for a service on a host. If renewal fails, it returns the cached ticket
// while that is valid. ctx does not interrupt a KDC exchange that has begun, which waits up to 5 s
// for each KDC.
func (t *Tickets) For(ctx context.Context, service, host string) (Ticket, error) {
	if err := t.lock(ctx); err != nil {
		return Ticket{}, err
	}
	defer t.unlock()
	name := Name{Primary: service, Instance: host}
	cached, now := t.cache[name], t.account.Now()
	if now.Before(cached.renew) && now.Before(cached.end) {
		return cached.Ticket, nil
	}
	ticket, err := t.get(name)
	switch {
	case err == nil:
		cached = cachedTicket{ticket, t.renewalTime(ticket)}
	case now.Before(cached.end):
		cached.renew = now.Add(renewRetryBackoff)
	default:
		return Ticket{}, fmt.Errorf("Kerberos: a ticket for %s/%s: %w", service, host, err)
	}
	t.cache[name] = cached
	return cached.Ticket, nil
}

func (t *Tickets) lock(ctx context.Context) error {
	select {
	case t.busy <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *Tickets) unlock() { <-t.busy }

// renewalTime returns the time at which to renew a ticket.
func (t *Tickets) renewalTime(of Ticket) time.Time {
	return of.start.Add(time.Duration(float64(of.end.Sub(of.start)) * t.account.RenewAfter))
}

// get requests a service ticket from the KDC.
func (t *Tickets) get(service Name) (Ticket, error) {
	kdcClient, err := t.login()
	if err != nil {
		return Ticket{}, err
	}
	defer kdcClient.Destroy() // stops the client from renewing cross-realm tickets
	var ticket Ticket
	err = withPanicAsError(func() error {
		realm, tgt := kdcClient.Config.ResolveRealm(service.Instance), t.tgt
		if realm == "" {
			realm = tgt.realm
		}
		if realm != tgt.realm { // only the KDC of the service's realm knows the service
			if tgt, err = tgt.requestTicket(kdcClient, tgsPrincipal(realm), tgt.realm); err != nil {
				return err
			}
		}
		ticket, err = tgt.requestTicket(kdcClient, service.principal(), realm)
		return err
	})
	return ticket, err
}

// requestTicket uses this ticket-granting ticket to get a ticket from the KDC of realm.
func (t Ticket) requestTicket(kdcClient *client.Client, service types.PrincipalName, realm string) (Ticket, error) {
	_, reply, err := kdcClient.TGSREQGenerateAndExchange(service, realm, t.ticket, t.key, false)
	if err != nil {
		return Ticket{}, err
	}
	part := reply.DecryptedEncPart
	return newTicket(reply.Ticket, part.Key, t.client, t.realm, part.AuthTime, part.StartTime, part.EndTime), nil
}

func newTicket(ticket messages.Ticket, key types.EncryptionKey, client types.PrincipalName, realm string, made, start, end time.Time) Ticket {
	if start.Before(made) { // the ticket has no start time
		start = made
	}
	return Ticket{ticket: ticket, key: key, client: client, realm: realm, start: start, end: end}
}

func tgsPrincipal(realm string) types.PrincipalName {
	return types.PrincipalName{NameType: nametype.KRB_NT_SRV_INST, NameString: []string{"krbtgt", realm}}
}

// login creates a KDC client and ensures a valid ticket-granting ticket. Each request gets a new
// client: the library's clients are not safe for concurrent use, and the files may have changed.
func (t *Tickets) login() (kdcClient *client.Client, err error) {
	conf, err := readKrb5Conf(t.account.ConfigFile)
	if err != nil {
		return nil, err
	}
	requestSupportedTypes(conf)
	if t.account.Cache != "" {
		err = withPanicAsError(func() error { kdcClient, err = t.clientFromTicketCache(conf); return err })
		if err == nil {
			return kdcClient, nil
		}
		err = fmt.Errorf("%s: %w", t.account.Cache, err)
	}
	if t.account.KeyTable != "" {
		err = withPanicAsError(func() error { kdcClient, err = t.clientFromKeytab(conf); return err })
	}
	return kdcClient, err
}

func (t *Tickets) clientFromTicketCache(conf *krb5.Config) (*client.Client, error) {
	data, err := textfile.Kerberos.ReadBytes(t.account.Cache)
	if err != nil {
		return nil, err
	}
	cache := new(credentials.CCache)
	if err := cache.Unmarshal(data); err != nil {
		return nil, err
	}
	kdcClient, err := client.NewFromCCache(cache, conf)
	if err != nil {
		return nil, err
	}
	realm := cache.GetClientRealm()
	owner, err := nameOf(cache.GetClientPrincipalName(), realm)
	if err != nil {
		return nil, err
	}
	if wanted := t.account.Principal; wanted != "" {
		if name, err := ParseName(wanted, conf.LibDefaults.DefaultRealm); err != nil || name != owner {
			return nil, fmt.Errorf("has tickets of %s, not of %s", owner, wanted)
		}
	}
	found, _ := cache.GetEntry(tgsPrincipal(realm)) // NewFromCCache fails without this entry
	var ticket messages.Ticket
	if err := ticket.Unmarshal(found.Ticket); err != nil {
		return nil, err
	}
	if now := t.account.Now(); !now.Before(found.EndTime) {
		return nil, fmt.Errorf("the ticket of %s expired at %s; run kinit to get a new one", owner, found.EndTime.UTC().Format(time.RFC3339))
	}
	t.tgt = newTicket(ticket, found.Key, cache.GetClientPrincipalName(), realm, found.AuthTime, found.StartTime, found.EndTime)
	return kdcClient, nil
}

func (t *Tickets) clientFromKeytab(conf *krb5.Config) (*client.Client, error) {
	name, err := ParseName(t.account.Principal, conf.LibDefaults.DefaultRealm)
	if err != nil {
		return nil, err
	}
	file := keytabFile{file: t.account.KeyTable}
	if err := file.check(name); err != nil {
		return nil, err
	}
	// This package does not use FAST (RFC 6113), and some KDCs mishandle its negotiation.
	kdcClient := client.NewWithKeytab(name.withoutRealm(), name.Realm, file.table, conf, client.DisablePAFXFAST(true))
	// The current ticket-granting ticket may belong to another principal, if it came from a ticket
	// cache that was used earlier.
	own := t.tgt.realm == name.Realm && t.tgt.client.Equal(name.principal())
	if own && t.account.Now().Before(t.renewalTime(t.tgt)) {
		return kdcClient, nil
	}
	request, err := messages.NewASReqForTGT(name.Realm, conf, kdcClient.Credentials.CName())
	if err != nil {
		return nil, err
	}
	reply, err := kdcClient.ASExchange(name.Realm, request, 0)
	if err != nil {
		if own && t.account.Now().Before(t.tgt.end) {
			return kdcClient, nil
		}
		return nil, fmt.Errorf("%s: %w", name, oneLine(err))
	}
	part := reply.DecryptedEncPart
	t.tgt = newTicket(reply.Ticket, part.Key, kdcClient.Credentials.CName(), name.Realm, part.AuthTime, part.StartTime, part.EndTime)
	return kdcClient, nil
}

// oneLine returns the error with its message joined into one line. gokrb5's messages may span
// several.
func oneLine(err error) error {
	return errors.New(strings.Join(strings.Fields(err.Error()), " "))
}
