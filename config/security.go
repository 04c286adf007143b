package config

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The supported SASL mechanisms.
const (
	GSSAPI      = "GSSAPI"
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
)

// Mechanisms lists the supported SASL mechanisms.
var Mechanisms = []string{GSSAPI, Plain, ScramSHA256, ScramSHA512, OAuthBearer}

// Encrypted and Authenticated report whether the listener uses TLS and SASL.
func (l Listener) Encrypted() bool     { return strings.HasSuffix(l.Protocol, "SSL") }
func (l Listener) Authenticated() bool { return strings.HasPrefix(l.Protocol, "SASL_") }

// OnListener returns the name of a listener's override of a config: listener.name.LISTENER.NAME.
func OnListener(listener, name string) string {
	return listenerPrefix + strings.ToLower(listener) + "." + name
}

// ForListener returns the listener's override of a config, or else the broker-wide value.
func (v *Values) ForListener(listener, name string) string {
	if own, set := v.set[OnListener(listener, name)]; set {
		return own
	}
	return v.String(name)
}

// ForMechanism returns a config for a SASL mechanism on a listener: the mechanism's override, else
// the listener's, else the broker-wide value.
func (v *Values) ForMechanism(listener, mechanism, name string) string {
	if own, set := v.forMechanism(listener, mechanism, name); set {
		return own
	}
	return v.ForListener(listener, name)
}

// forMechanism returns the value with the listener and mechanism prefix, if it is set.
func (v *Values) forMechanism(listener, mechanism, name string) (string, bool) {
	value, set := v.set[OnListener(listener, strings.ToLower(mechanism)+"."+name)]
	return value, set
}

// MaxReauth returns connections.max.reauth.ms for a mechanism on a listener.
func (v *Values) MaxReauth(listener, mechanism string) time.Duration {
	for _, name := range []string{OnListener(listener, strings.ToLower(mechanism)+".connections.max.reauth.ms"),
		OnListener(listener, "connections.max.reauth.ms")} {
		if _, set := v.set[name]; set {
			return v.Millis(name)
		}
	}
	return v.Millis("connections.max.reauth.ms")
}

// Logins returns the login modules for a mechanism on a listener. It takes them from the first of
// these that exists: sasl.jaas.config with the listener and mechanism prefix, the JAAS file's
// section for the listener, and the file's section KafkaServer. A sasl.jaas.config without that
// prefix is ignored, as in Kafka.
func (v *Values) Logins(listener, mechanism string, file JAASFile) ([]LoginModule, error) {
	const name = "sasl.jaas.config"
	if text, set := v.forMechanism(listener, mechanism, name); set {
		m, err := ParseJAASConfig(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", OnListener(listener, strings.ToLower(mechanism)+"."+name), err)
		}
		return []LoginModule{m}, nil
	}
	for _, section := range []string{strings.ToLower(listener) + ".KafkaServer", "KafkaServer"} {
		if modules := file[section]; len(modules) > 0 {
			return modules, nil
		}
	}
	return nil, nil
}

// authenticationClassKeys lists the keys that name Java classes for authentication.
var authenticationClassKeys = []string{
	"principal.builder.class", "ssl.engine.factory.class", "sasl.server.callback.handler.class", "sasl.client.callback.handler.class",
	"sasl.login.class", "sasl.login.callback.handler.class",
}

// checkSecurityClasses refuses Java classes that would authenticate clients.
func (v *Values) checkSecurityClasses() (refused []error) {
	for _, name := range v.Names() {
		k := LookupBroker(name)
		if k != nil && slices.Contains(authenticationClassKeys, k.Name) && v.set[name] != "" &&
			!isDefaultClass(k, v.set[name]) && !isBuiltInHandler(name, k, v.set[name]) {
			refused = append(refused, &InvalidError{Name: name, Value: v.set[name], Reason: unsupportedClassReason(k, v.set[name])})
		}
	}
	return refused
}

// isDefaultClass reports whether Kafka uses the class when the key is not set.
func isDefaultClass(k *Key, class string) bool {
	if k.Name == "ssl.engine.factory.class" {
		return class == "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"
	}
	return k.Default != nil && *k.Default == class
}

// checkSecurity validates the SASL mechanisms of each listener.
func (v *Values) checkSecurity(listeners []Listener) error {
	invalid := func(name, value, reason string) error { return &InvalidError{Name: name, Value: value, Reason: reason} }
	for _, l := range listeners {
		if !l.Authenticated() {
			continue
		}
		enabled := SplitList(v.ForListener(l.Name, "sasl.enabled.mechanisms"))
		if len(enabled) == 0 {
			return invalid("sasl.enabled.mechanisms", "", fmt.Sprintf("listener %s uses SASL but has no enabled mechanism", l.Name))
		}
		for _, m := range enabled {
			if !slices.Contains(Mechanisms, m) {
				return invalid("sasl.enabled.mechanisms", strings.Join(enabled, ","),
					fmt.Sprintf("%s on listener %s is not supported; the supported mechanisms are %s", m, l.Name,
						strings.Join(Mechanisms, ", ")))
			}
		}
		between := v.ForListener(l.Name, "sasl.mechanism.inter.broker.protocol")
		if l.Name == v.InterBrokerListener() && !slices.Contains(enabled, between) {
			return invalid("sasl.mechanism.inter.broker.protocol", between, "must be in sasl.enabled.mechanisms of the inter-broker listener")
		}
		if err := v.checkOwnTokens(l.Name); err != nil {
			return err
		}
	}
	return nil
}

// BrokersLogIn reports whether brokers authenticate on the inter-broker listener, by SASL or by a
// certificate.
func (v *Values) BrokersLogIn() bool {
	listeners, _ := v.Listeners() // there are none if they are invalid
	return slices.ContainsFunc(listeners, func(l Listener) bool {
		clientAuth := strings.ToLower(v.ForListener(l.Name, "ssl.client.auth"))
		return l.Name == v.InterBrokerListener() && (l.Authenticated() || l.Encrypted() && (clientAuth == "required" || clientAuth == "requested"))
	})
}
