package clientauth

import (
	"fmt"
	"io"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/sasl"

	"barnabas/config"
	"barnabas/internal/protocol/auth"
	"barnabas/internal/security/oauth"
)

// oauthLogin is the client side of OAUTHBEARER, with a token from an issuer or an unsecured one.
// Errors surface when the token is requested.
func oauthLogin(props map[string]string, modules []config.LoginModule, java config.Java, javaOptions string) (sasl.Mechanism, error) {
	const handler = "sasl.login.callback.handler.class"
	options, err := config.BearerOptions(modules)
	if err != nil {
		return nil, &InvalidError{Reason: fmt.Sprintf("%s in sasl.jaas.config, or in the KafkaClient section of the JAAS file in KAFKA_OPTS", err)}
	}
	issued, served := config.IssuedTokens(props[handler])
	if !served {
		return nil, &InvalidError{Reason: fmt.Sprintf("%s %s is Java code, which is not supported", handler, props[handler])}
	}
	silent := logrus.New()
	silent.SetOutput(io.Discard)
	newLogin := oauth.NewUnsecuredLogin
	if issued {
		newLogin = oauth.NewLogin
	}
	login, err := newLogin(oauth.Config{
		Setting:     func(name string) string { return props[name] },
		Options:     options,
		AllowedURLs: config.AllowedTokenURLs(javaOptions),
		TLS:         tlsRuntime(java),
	}, logrus.NewEntry(silent))
	if err != nil {
		return nil, &InvalidError{Reason: err.Error()}
	}
	return auth.BearerClient(login), nil
}
