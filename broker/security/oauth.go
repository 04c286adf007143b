package security

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"barnabas/config"
	"barnabas/internal/protocol/auth"
	"barnabas/internal/security/oauth"
)

// oauthConfig collects a listener's OAUTHBEARER configs.
func (s *Manager) oauthConfig(v *config.Values, listener string) (oauth.Config, error) {
	modules, err := v.Logins(listener, config.OAuthBearer, s.logins)
	if err != nil {
		return oauth.Config{}, err
	}
	options, err := config.BearerOptions(modules)
	if err != nil {
		return oauth.Config{}, fmt.Errorf("%w in %s, or in the JAAS file in KAFKA_OPTS", err,
			config.OnListener(listener, strings.ToLower(config.OAuthBearer)+".sasl.jaas.config"))
	}
	return oauth.Config{
		Setting:     func(name string) string { return v.ForMechanism(listener, config.OAuthBearer, name) },
		Options:     options,
		AllowedURLs: config.AllowedTokenURLs(config.ServerJavaOptions()),
		TLS:         s.sslRuntime(listener),
	}, nil
}

// oauthServer returns the server side of OAUTHBEARER, and the refresher of its signing keys.
func (s *Manager) oauthServer(ctx context.Context, v *config.Values, listener string) (auth.Mechanism, refresher, error) {
	c, err := s.oauthConfig(v, listener)
	if err != nil {
		return nil, nil, err
	}
	if !v.SignedTokens(listener) {
		tokens, err := oauth.NewUnsecured(c)
		if err != nil {
			return nil, nil, err
		}
		s.log.Warnf("Listener %s accepts UNSIGNED OAUTHBEARER tokens: any client can claim any principal. This is Apache Kafka's default, for development only; "+
			"to verify signatures, set sasl.oauthbearer.jwks.endpoint.url, and leave %s unset",
			listener, config.OnListener(listener, strings.ToLower(config.OAuthBearer)+".sasl.server.callback.handler.class"))
		return &auth.OAuthBearer{Tokens: tokens, Now: time.Now}, nil, nil
	}
	keys, err := oauth.ReadKeys(ctx, c, s.log)
	if err != nil {
		return nil, nil, err
	}
	tokens, err := oauth.NewSigned(c, keys)
	return &auth.OAuthBearer{Tokens: tokens, Now: time.Now}, keys.Keep, err
}

// oauthClient returns the client side of OAUTHBEARER. As in Kafka, broker startup fails if the
// first token cannot be obtained.
func (s *Manager) oauthClient(ctx context.Context, listener string) (sasl.Mechanism, error) {
	c, err := s.oauthConfig(s.values, listener)
	if err != nil {
		return nil, err
	}
	newLogin := oauth.NewUnsecuredLogin
	if s.values.IssuedTokens(listener) {
		newLogin = oauth.NewLogin
	}
	login, err := newLogin(c, s.log)
	if err != nil {
		return nil, err
	}
	if _, err := login.Token(ctx); err != nil {
		return nil, err
	}
	s.refreshers = append(s.refreshers, login.Keep)
	return auth.BearerClient(login), nil
}
