// Package clientauth reads the TLS and SASL properties of a Java client, for the tools and for mirrors.
package clientauth

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"

	"barnabas/config"
	"barnabas/internal/protocol/auth"
	"barnabas/internal/security/ssl"
)

// InvalidError is a fault in the properties themselves, rather than in a file that they name.
type InvalidError struct{ Reason string }

func (e *InvalidError) Error() string { return e.Reason }

// Security is how a client connects. Either field may be nil.
type Security struct {
	TLS  func(addr string) *tls.Config
	SASL sasl.Mechanism
}

// LogsIn reports whether the client has an identity: a SASL login, or a certificate.
func (s Security) LogsIn() bool {
	return s.SASL != nil || s.TLS != nil && len(s.TLS("").Certificates) > 0
}

// securityProtocols are the values of security.protocol.
var securityProtocols = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// Read applies security.protocol and the ssl.* and sasl.* configs, in a JVM with these options.
func Read(props map[string]string, javaOptions string) (s Security, err error) {
	protocol := strings.ToUpper(props["security.protocol"])
	if protocol != "" && !slices.Contains(securityProtocols, protocol) {
		return s, &InvalidError{Reason: fmt.Sprintf("Invalid value %s for configuration security.protocol: must be one of %s",
			props["security.protocol"], strings.Join(securityProtocols, ", "))}
	}
	if strings.HasSuffix(protocol, "SSL") {
		java, err := config.ReadJava(javaOptions)
		if err != nil {
			return s, err
		}
		s.TLS, err = tlsRuntime(java).Client(func(name string) string {
			value, given := props[name]
			if !given && name == "ssl.endpoint.identification.algorithm" {
				return "https"
			}
			return value
		})
		if err != nil {
			return s, err
		}
		if ca := props["ssl.ca.location"]; ca != "" && ca != props["ssl.truststore.location"] {
			s.TLS = namingIgnoredCA(s.TLS)
		}
	}
	if strings.HasPrefix(protocol, "SASL") {
		s.SASL, err = login(props, javaOptions)
	}
	return s, err
}

// namingIgnoredCA adds the likely cause to the error for an untrusted broker.
func namingIgnoredCA(configFor func(addr string) *tls.Config) func(addr string) *tls.Config {
	return func(addr string) *tls.Config {
		c := configFor(addr)
		verify := c.VerifyConnection
		c.VerifyConnection = func(state tls.ConnectionState) error {
			err := verify(state)
			if errors.As(err, &x509.UnknownAuthorityError{}) {
				return fmt.Errorf("%w; ssl.ca.location is a config of librdkafka and was ignored, as in Java; "+
					"set ssl.truststore.location to that file, and ssl.truststore.type=PEM", err)
			}
			return err
		}
		return c
	}
}

func tlsRuntime(java config.Java) ssl.Runtime {
	return ssl.Runtime{System: java.System, Security: java.Security}
}

// login is the client's side of sasl.mechanism, as the user that sasl.jaas.config names, or the
// section KafkaClient of the JAAS file in KAFKA_OPTS.
func login(props map[string]string, javaOptions string) (sasl.Mechanism, error) {
	name := props["sasl.mechanism"]
	if name == "" {
		name = config.GSSAPI
	}
	if !slices.Contains(config.Mechanisms, name) && name != mskIAM {
		return nil, &InvalidError{Reason: fmt.Sprintf("sasl.mechanism %s is not supported; %s are", name, strings.Join(config.Mechanisms, ", "))}
	}
	for _, key := range []string{"security.providers", "sasl.login.class", "sasl.client.callback.handler.class", "sasl.login.callback.handler.class"} {
		switch class := props[key]; {
		case name == mskIAM && class == mskHandler:
		case strings.HasPrefix(class, mskPackage):
			return nil, &InvalidError{Reason: fmt.Sprintf("%s %s is not supported; use sasl.mechanism=%s with %s", key, class, mskIAM, mskModule)}
		case class != "" && (name != config.OAuthBearer || key != "sasl.login.callback.handler.class"):
			return nil, &InvalidError{Reason: fmt.Sprintf("%s %s is Java code, which is not supported; "+
				"remove it and put the credentials into sasl.jaas.config", key, class)}
		}
	}
	java, err := config.ReadJava(javaOptions)
	if err != nil {
		return nil, err
	}
	modules, err := loginModules(props["sasl.jaas.config"], java)
	if err == nil {
		err = java.CheckSASL(name, modules)
	}
	if err != nil {
		return nil, err
	}
	if len(modules) == 0 && props["sasl.username"] != "" {
		return nil, &InvalidError{Reason: "sasl.username and sasl.password are configs of kcat and librdkafka, which only the tools read, with sasl.mechanisms; " +
			`set sasl.mechanism, and sasl.jaas.config=` + config.ScramLoginModule + ` required username="..." password="...";`}
	}
	switch name {
	case mskIAM:
		return mskLogin(modules)
	case config.GSSAPI:
		return kerberosLogin(props, modules, javaOptions)
	case config.OAuthBearer:
		return oauthLogin(props, modules, java, javaOptions)
	}
	account, found := config.Login(modules, name)
	if !found {
		return nil, &InvalidError{Reason: fmt.Sprintf(
			"%s needs a username in sasl.jaas.config, or in the KafkaClient section of the JAAS file in KAFKA_OPTS", name)}
	}
	return auth.Client(name, account.User, account.Password, account.ByToken), nil
}

// Principal returns the principal of a client that logs in with a password, and otherwise "".
func Principal(props map[string]string) string {
	module, err := config.ParseJAASConfig(props["sasl.jaas.config"])
	account, found := config.Login([]config.LoginModule{module}, props["sasl.mechanism"])
	if err != nil || !found || account.ByToken {
		return ""
	}
	return "User:" + account.User
}

func loginModules(jaas string, java config.Java) ([]config.LoginModule, error) {
	if jaas != "" {
		m, err := config.ParseJAASConfig(jaas)
		return []config.LoginModule{m}, err
	}
	file, err := java.Logins()
	return file["KafkaClient"], err
}
