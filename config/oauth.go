package config

import (
	"errors"
	"strings"
)

// OAuthBearer is the mechanism of bearer tokens (KIP-255).
const OAuthBearer = "OAUTHBEARER"

// OAuthBearerLoginModule is the login module class of OAUTHBEARER.
const OAuthBearerLoginModule = bearerPackage + "OAuthBearerLoginModule"

const bearerPackage = "org.apache.kafka.common.security.oauthbearer."

// bearerClasses lists Kafka's OAUTHBEARER callback handlers, which are built in here, under all
// their past names. The value is true for the handlers of signed tokens (KIP-768), and false for
// those of unsecured tokens, the default.
var bearerClasses = map[string]map[string]bool{
	"sasl.server.callback.handler.class": {
		"": false, bearerPackage + "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler": false,
		bearerPackage + "OAuthBearerValidatorCallbackHandler": true, bearerPackage + "secured.OAuthBearerValidatorCallbackHandler": true,
	},
	"sasl.login.callback.handler.class": {
		"": false, bearerPackage + "internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler": false,
		bearerPackage + "OAuthBearerLoginCallbackHandler": true, bearerPackage + "secured.OAuthBearerLoginCallbackHandler": true,
	},
}

// isBuiltInHandler reports whether the config name selects a built-in callback handler. Kafka reads
// these configs only with a listener and mechanism prefix.
func isBuiltInHandler(name string, k *Key, class string) bool {
	_, known := bearerClasses[k.Name][class]
	return known && strings.HasPrefix(name, listenerPrefix) && strings.HasSuffix(name, "."+strings.ToLower(OAuthBearer)+"."+k.Name)
}

func unsupportedClassReason(k *Key, class string) string {
	if _, known := bearerClasses[k.Name][class]; known {
		return "it needs a listener and mechanism prefix: listener.name.LISTENER.oauthbearer." + k.Name
	}
	return "it is Java code, which this broker cannot run; remove the config to use the built-in implementation"
}

// SignedTokens tells whether a listener's bearer tokens have to be signed.
func (v *Values) SignedTokens(listener string) bool {
	return v.usesSignedTokens(listener, "sasl.server.callback.handler.class") || v.hasKeysWithoutHandler(listener)
}

// hasKeysWithoutHandler reports whether a listener has the URL of signing keys, but no server handler
// class. Kafka then ignores the URL, and accepts unsigned tokens.
func (v *Values) hasKeysWithoutHandler(listener string) bool {
	class, _ := v.forMechanism(listener, OAuthBearer, "sasl.server.callback.handler.class")
	return class == "" && v.ForMechanism(listener, OAuthBearer, "sasl.oauthbearer.jwks.endpoint.url") != ""
}

// checkOwnTokens refuses a listener that would reject the unsigned tokens of the brokers themselves.
func (v *Values) checkOwnTokens(listener string) error {
	if listener != v.InterBrokerListener() && listener != v.ControlListener() ||
		v.ForListener(listener, "sasl.mechanism.inter.broker.protocol") != OAuthBearer || !v.hasKeysWithoutHandler(listener) || v.IssuedTokens(listener) {
		return nil
	}
	prefix := OnListener(listener, strings.ToLower(OAuthBearer)+".")
	return &ContradictionError{"listener " + listener + " verifies signatures, since it has sasl.oauthbearer.jwks.endpoint.url, but the brokers log in there with unsigned tokens. " +
		"For signed tokens, set " + prefix + "sasl.login.callback.handler.class=" + bearerPackage + "OAuthBearerLoginCallbackHandler. " +
		"To let anyone log in as any user, set " + prefix + "sasl.server.callback.handler.class=" + bearerPackage + "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"}
}

// IssuedTokens reports whether this broker gets its own token for a listener from a token endpoint.
// Otherwise it creates an unsecured token.
func (v *Values) IssuedTokens(listener string) bool {
	return v.usesSignedTokens(listener, "sasl.login.callback.handler.class")
}

func (v *Values) usesSignedTokens(listener, name string) bool {
	class, _ := v.forMechanism(listener, OAuthBearer, name)
	return bearerClasses[name][class]
}

// IssuedTokens reports, in issued, whether a client whose sasl.login.callback.handler.class is
// class gets its token from a token endpoint. served is false if Barnabas does not support the
// class.
func IssuedTokens(class string) (issued, served bool) {
	issued, served = bearerClasses["sasl.login.callback.handler.class"][class]
	return issued, served
}

var errBearerModule = errors.New("OAUTHBEARER requires exactly one entry of " + OAuthBearerLoginModule)

// BearerOptions returns the options of the OAUTHBEARER login module. There must be exactly one.
func BearerOptions(modules []LoginModule) (options map[string]string, err error) {
	for _, m := range modules {
		if m.Class != OAuthBearerLoginModule {
			continue
		}
		if options != nil {
			return nil, errBearerModule
		}
		options = m.Options
	}
	if options == nil {
		return nil, errBearerModule
	}
	return options, nil
}

// AllowedTokenURLs returns the URLs that the Java options allow in OAUTHBEARER configs; nil allows
// any.
func AllowedTokenURLs(javaOptions string) []string {
	const property = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
	if _, set := systemProperties(javaOptions)[property]; !set {
		return nil
	}
	// Return a non-nil slice: an empty list allows no URL, whereas nil allows any.
	return append([]string{}, SplitList(JavaProperty(javaOptions, property))...)
}
