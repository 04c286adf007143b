package security

import (
	"context"
	"encoding/base64"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"barnabas/broker/brokertest"
	"barnabas/config"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/auth"
	"barnabas/internal/protocol/token"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

var aliceUser, bobUser, ritaUser = acl.Principal{Type: "User", Name: "alice"}, acl.Principal{Type: "User", Name: "bob"}, acl.Principal{Type: "User", Name: "rita"}

// loadedTokens returns one broker's Tokens, with a session of its own.
func loadedTokens(t *testing.T, srv zktest.Server, configs map[string]string) *Tokens {
	t.Helper()
	set := map[string]string{"zookeeper.connect": "here", "delegation.token.secret.key": "secret"}
	maps.Copy(set, configs)
	v, err := config.New(set)
	require.NoError(t, err)
	store := NewTokens(brokertest.Connect(t, srv), v, brokertest.Log())
	require.NotNil(t, store)
	require.NoError(t, store.Load(brokertest.Context(t, time.Minute)))
	return store
}

// followInBackground runs store.Follow in the background until the test ends.
func followInBackground(t *testing.T, store *Tokens) {
	ctx, cancel := context.WithCancel(context.Background())
	events := store.zk.Subscribe()
	var done sync.WaitGroup
	done.Go(func() { store.Follow(ctx, events.C()) })
	t.Cleanup(func() {
		cancel()
		done.Wait()
		events.Close()
	})
}

func eventually(t *testing.T, what func() bool) {
	t.Helper()
	require.Eventually(t, what, time.Minute, 5*time.Millisecond)
}

func aliceToken() token.Token {
	return token.Token{Owner: aliceUser, Requester: aliceUser, Renewers: []acl.Principal{bobUser}}
}

func TestWithoutASecretThereAreNoTokens(t *testing.T) {
	for _, configs := range []map[string]string{{}, {"delegation.token.secret.key": ""}, {"delegation.token.master.key": ""}, {"delegation.token.secret.key": "", "delegation.token.master.key": "old"}} {
		v, err := config.New(configs)
		require.NoError(t, err)
		assert.Nil(t, NewTokens(nil, v, brokertest.Log()), "%v", configs)
	}
	v, err := config.New(map[string]string{"delegation.token.master.key": "old"})
	require.NoError(t, err)
	assert.Equal(t, token.Secret("old"), NewTokens(nil, v, brokertest.Log()).secret)
	assert.Nil(t, (*Tokens)(nil).lookup(config.ScramSHA256))
}

func TestTokenIsValidOnEveryBrokerUntilItExpires(t *testing.T) {
	srv := zktest.Embedded(t)
	mine, other := loadedTokens(t, srv, nil), loadedTokens(t, srv, nil)
	followInBackground(t, other)
	created, err := mine.Issue(brokertest.Context(t, time.Minute), aliceToken(), -1)
	require.NoError(t, err)
	assert.Len(t, created.ID, 22)
	assert.Equal(t, []token.Token{created}, mine.All())
	eventually(t, func() bool { return len(other.All()) == 1 })
	assert.Equal(t, []token.Token{created}, other.All())

	for _, broker := range []*Tokens{mine, other} {
		for mechanism, client := range map[string]func(scram.Auth) (auth.Identity, error){
			config.ScramSHA256: func(a scram.Auth) (auth.Identity, error) {
				return authenticateScram(t, a, auth.NewScram256(auth.Known{Token: broker.lookup(config.ScramSHA256)}, func() string { return "n" }))
			},
			config.ScramSHA512: func(a scram.Auth) (auth.Identity, error) {
				return authenticateScram(t, a, auth.NewScram512(auth.Known{Token: broker.lookup(config.ScramSHA512)}, func() string { return "n" }))
			},
		} {
			principal, err := client(scram.Auth{User: created.ID, Pass: base64.StdEncoding.EncodeToString(mine.HMAC(created.ID)), IsToken: true})
			require.NoError(t, err, mechanism)
			assert.Equal(t, auth.Identity{User: "alice", ByToken: true, TokenID: created.ID, Expires: time.UnixMilli(created.Expires)}, principal)
		}
	}

	expires, err := other.Renew(brokertest.Context(t, time.Minute), bobUser, other.HMAC(created.ID), 2*created.Latest)
	require.NoError(t, err)
	assert.Equal(t, created.Latest, expires)
	expires, err = mine.Expire(brokertest.Context(t, time.Minute), aliceUser, mine.HMAC(created.ID), 0)
	require.NoError(t, err, "though it was not told yet of the renewal")
	eventually(t, func() bool { all := other.All(); return len(all) == 1 && all[0].Expires == expires })

	_, err = other.Expire(brokertest.Context(t, time.Minute), ritaUser, other.HMAC(created.ID), -1)
	assert.ErrorIs(t, err, kerr.DelegationTokenOwnerMismatch)
	_, err = mine.Expire(brokertest.Context(t, time.Minute), bobUser, mine.HMAC(created.ID), -1)
	require.NoError(t, err)
	assert.Empty(t, mine.All())
	eventually(t, func() bool { return len(other.All()) == 0 })
	_, found := other.lookup(config.ScramSHA256)(created.ID)
	assert.False(t, found)
}

// authenticateScram runs a SCRAM exchange between a client and server, and returns the client's
// identity.
func authenticateScram(t *testing.T, a scram.Auth, server auth.Mechanism) (last auth.Identity, err error) {
	t.Helper()
	client := a.AsSha256Mechanism()
	if server.Name() == config.ScramSHA512 {
		client = a.AsSha512Mechanism()
	}
	session, message, err := client.Authenticate(brokertest.Context(t, time.Minute), "broker:9092")
	require.NoError(t, err)
	for x, done := server.Begin(), false; !done; {
		var response []byte
		if response, last, err = x.Step(message); err != nil {
			return last, err
		}
		if done, message, err = session.Challenge(response); err != nil {
			return last, err
		}
	}
	return last, nil
}

func TestRenewalDoesNotRestoreARemovedToken(t *testing.T) {
	srv := zktest.Embedded(t)
	mine, other := loadedTokens(t, srv, nil), loadedTokens(t, srv, nil)
	created, err := mine.Issue(brokertest.Context(t, time.Minute), aliceToken(), -1)
	require.NoError(t, err)
	require.NoError(t, other.Load(brokertest.Context(t, time.Minute)))
	_, err = mine.Expire(brokertest.Context(t, time.Minute), aliceUser, mine.HMAC(created.ID), -1)
	require.NoError(t, err)

	_, err = other.Renew(brokertest.Context(t, time.Minute), aliceUser, other.HMAC(created.ID), -1)
	assert.ErrorIs(t, err, kerr.DelegationTokenNotFound)
	_, err = mine.Renew(brokertest.Context(t, time.Minute), aliceUser, mine.HMAC(created.ID), -1)
	assert.ErrorIs(t, err, kerr.DelegationTokenNotFound)
	_, err = mine.zk.One(brokertest.Context(t, time.Minute), zkstate.Exists(zkstate.TokenPath(created.ID)))
	assert.ErrorIs(t, err, zkstate.ErrNoNode)
	assert.Empty(t, other.All())
}

func TestTokensAreReadAgainAfterARestartOfZooKeeper(t *testing.T) {
	srv := zktest.Embedded(t)
	mine, other := loadedTokens(t, srv, nil), loadedTokens(t, srv, nil)
	followInBackground(t, other)
	srv.Stop()
	srv.Start()
	created, err := mine.Issue(brokertest.Context(t, time.Minute), aliceToken(), -1)
	require.NoError(t, err)
	eventually(t, func() bool { return len(other.All()) == 1 })
	_, err = mine.Expire(brokertest.Context(t, time.Minute), aliceUser, mine.HMAC(created.ID), -1)
	require.NoError(t, err)
	eventually(t, func() bool { return len(other.All()) == 0 })
}

func TestControllerRemovesExpiredTokens(t *testing.T) {
	srv := zktest.Embedded(t)
	mine, other := loadedTokens(t, srv, nil), loadedTokens(t, srv, nil)
	short, err := mine.Issue(brokertest.Context(t, time.Minute), aliceToken(), 1)
	require.NoError(t, err)
	stays, err := mine.Issue(brokertest.Context(t, time.Minute), aliceToken(), -1)
	require.NoError(t, err)
	renewed, err := mine.Issue(brokertest.Context(t, time.Minute), aliceToken(), -1)
	require.NoError(t, err)
	_, err = mine.Expire(brokertest.Context(t, time.Minute), aliceUser, mine.HMAC(renewed.ID), 0)
	require.NoError(t, err)
	require.NoError(t, other.Load(brokertest.Context(t, time.Minute)))
	eventually(t, func() bool { return short.Over(time.Now().UnixMilli()) })
	stored, err := mine.zk.Tokens(brokertest.Context(t, time.Minute), renewed.ID)
	require.NoError(t, err)
	require.NoError(t, mine.zk.SetToken(brokertest.Context(t, time.Minute), mine.toZnode(renewed), stored[0].DataVersion))

	ctx, cancel := context.WithCancel(context.Background())
	var expiring sync.WaitGroup
	expiring.Go(func() { other.RunExpiry(ctx, time.Hour, func() bool { return false }) })
	expiring.Go(func() { mine.RunExpiry(ctx, time.Hour, func() bool { return true }) })
	eventually(t, func() bool { return len(mine.All()) == 2 })
	cancel()
	expiring.Wait()
	assert.Len(t, other.All(), 3, "it is not the controller")
	require.NoError(t, mine.Load(brokertest.Context(t, time.Minute)))
	left := []string{mine.All()[0].ID, mine.All()[1].ID}
	assert.ElementsMatch(t, []string{stays.ID, renewed.ID}, left, "one was renewed by another broker")
}

// Kafka before 3.3 reads only version 1 of the znode, in which the requester is the owner.
func TestATokenIsWrittenSoThatTheOldestBrokerReadsIt(t *testing.T) {
	srv := zktest.Embedded(t)
	for ibp, want := range map[string]int32{"2.8": zkstate.TokenVersion1, "3.2": zkstate.TokenVersion1, "3.3": zkstate.TokenVersion3, "3.9": zkstate.TokenVersion3} {
		store := loadedTokens(t, srv, map[string]string{"inter.broker.protocol.version": ibp})
		own, err := store.Issue(brokertest.Context(t, time.Minute), aliceToken(), -1)
		require.NoError(t, err)
		requested := aliceToken()
		requested.Requester = ritaUser
		others, err := store.Issue(brokertest.Context(t, time.Minute), requested, -1)
		require.NoError(t, err)
		stored, err := store.zk.Tokens(brokertest.Context(t, time.Minute), own.ID, others.ID)
		require.NoError(t, err)
		assert.Equal(t, want, stored[0].Version, ibp)
		assert.EqualValues(t, zkstate.TokenVersion3, stored[1].Version, "nothing else names the requester")
		assert.Equal(t, "User:rita", stored[1].Requester)
	}
}

func TestMalformedTokenZnodesAreIgnored(t *testing.T) {
	srv := zktest.Embedded(t)
	store := loadedTokens(t, srv, nil)
	for name, data := range map[string]string{
		"broken":    `{"version":`,
		"newer":     `{"version":4,"tokenId":"newer","owner":"User%3Aalice","renewers":[],"issueTimestamp":1,"expiryTimestamp":2,"maxTimestamp":3}`,
		"nobody's":  `{"version":1,"tokenId":"nobody's","owner":"alice","renewers":[],"issueTimestamp":1,"expiryTimestamp":2,"maxTimestamp":3}`,
		"another's": `{"version":1,"tokenId":"a","owner":"User%3Aalice","renewers":[],"issueTimestamp":1,"expiryTimestamp":2,"maxTimestamp":3}`,
	} {
		_, err := store.zk.One(brokertest.Context(t, time.Minute), zkstate.Create(zkstate.TokenPath(name), []byte(data)))
		require.NoError(t, err)
	}
	good, err := store.Issue(brokertest.Context(t, time.Minute), aliceToken(), -1)
	require.NoError(t, err)
	store = loadedTokens(t, srv, nil)
	assert.Equal(t, []token.Token{good}, store.All())
}

func TestTokenReadsAndWritesAreSerialized(t *testing.T) {
	store, ctx := loadedTokens(t, zktest.Embedded(t), nil), t.Context()
	var alone []bool
	// Each operation logs while it caches its result, so this hook runs at that moment.
	store.log.Logger.AddHook(brokertest.OnLog(func() {
		free := store.zkMu.TryLock()
		if free {
			store.zkMu.Unlock()
		}
		alone = append(alone, !free)
	}))
	created, err := store.Issue(ctx, aliceToken(), -1)
	require.NoError(t, err)
	_, err = store.Renew(ctx, bobUser, store.HMAC(created.ID), -1)
	require.NoError(t, err)
	require.NoError(t, store.zk.CreateRecursive(ctx, zkstate.TokenPath("broken"), []byte("{")))
	require.NoError(t, store.reread(ctx, "broken"))
	assert.Equal(t, []bool{true, true, true}, alone)
}

func TestTokenSurvivesARenewalThatTimesOut(t *testing.T) {
	srv := zktest.Embedded(t)
	store := loadedTokens(t, srv, nil)
	created, err := store.Issue(t.Context(), aliceToken(), -1)
	require.NoError(t, err)
	srv.Stop()
	defer srv.Start()
	_, err = store.Renew(brokertest.Context(t, 100*time.Millisecond), bobUser, store.HMAC(created.ID), -1)
	require.Error(t, err)
	assert.Equal(t, []token.Token{created}, store.All())
}

func TestTokensExpiredWhileDisconnectedAreDroppedAfterReconnect(t *testing.T) {
	srv := zktest.Embedded(t)
	mine, other := loadedTokens(t, srv, nil), loadedTokens(t, srv, nil)
	reconnect := brokertest.WithoutWatches(t, mine.Follow)
	issued, err := other.Issue(t.Context(), token.Token{Owner: carol.Principal, Requester: carol.Principal}, -1)
	require.NoError(t, err)
	synced := func() {
		_, err := mine.zk.One(t.Context(), zkstate.Sync("/"))
		require.NoError(t, err)
	}
	synced()
	reconnect()
	require.Len(t, mine.All(), 1)
	_, err = other.Expire(t.Context(), carol.Principal, other.HMAC(issued.ID), -1)
	require.NoError(t, err)
	brokertest.Purge(t, mine.zk, zkstate.DelegationTokenChangesPath)
	reconnect()
	require.Empty(t, mine.All())
}
