package config

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/config/textfile"
)

// LoginModule is one entry of a JAAS configuration: a Java class and its options. The options may
// hold secrets.
type LoginModule struct {
	Class   string
	Options map[string]string
}

// The login module classes of PLAIN and SCRAM.
const (
	PlainLoginModule = "org.apache.kafka.common.security.plain.PlainLoginModule"
	ScramLoginModule = "org.apache.kafka.common.security.scram.ScramLoginModule"
)

// loginModuleOf returns the login module class of a SASL mechanism.
func loginModuleOf(mechanism string) string {
	if mechanism == Plain {
		return PlainLoginModule
	}
	return ScramLoginModule
}

// Account holds a client's SASL credentials. With ByToken, User is the id of a delegation token and
// Password is its HMAC in base64 (KIP-48).
type Account struct {
	User, Password string
	ByToken        bool
}

// Login returns the credentials for a mechanism. In Java each password module only adds its credentials
// to the login, and any mechanism uses them. If several modules have a username, Java's choice depends
// on hash codes; here the mechanism's own module takes precedence.
func Login(modules []LoginModule, mechanism string) (a Account, found bool) {
	for _, class := range []string{loginModuleOf(mechanism), PlainLoginModule, ScramLoginModule, digestLoginModule} {
		for _, m := range modules {
			if user, named := m.Options["username"]; named && m.Class == class {
				return Account{User: user, Password: m.Options["password"], ByToken: mechanism != Plain && slices.ContainsFunc(modules, asksForToken)}, true
			}
		}
	}
	return Account{}, false
}

func asksForToken(m LoginModule) bool {
	return m.Class == ScramLoginModule && strings.EqualFold(m.Options["tokenauth"], "true")
}

// JAASFile holds the login modules of a JAAS file by section name.
type JAASFile map[string][]LoginModule

const loginConfigProperty = "java.security.auth.login.config"

// LoginFile returns the path of the JAAS file that the Java options name, or "".
func LoginFile(javaOptions string) string {
	name, err := Java{System: systemProperties(javaOptions)}.filePathProperty(loginConfigProperty)
	if err != nil {
		// Return the path unexpanded. Opening it then fails with an error that shows the unresolved
		// ${property}.
		return JavaProperty(javaOptions, loginConfigProperty)
	}
	return name
}

// Logins reads the JAAS file that -Djava.security.auth.login.config names, or else
// ~/.java.login.config if there is one.
func (j Java) Logins() (JAASFile, error) {
	name, err := j.filePathProperty(loginConfigProperty)
	if err != nil {
		return nil, err
	}
	if home, known := j.property("user.home"); name == "" && known {
		fallback := filepath.Join(home, ".java.login.config")
		if _, err := os.Stat(fallback); err == nil {
			return j.readJAASFile(fallback)
		}
	}
	f, err := j.readJAASFile(name)
	if err != nil {
		return nil, fmt.Errorf("JAAS file (-D%s in KAFKA_OPTS): %w", loginConfigProperty, err)
	}
	return f, nil
}

// digestLoginModule is the login module for DIGEST-MD5 authentication to ZooKeeper.
const digestLoginModule = "org.apache.zookeeper.server.auth.DigestLoginModule"

// ZooKeeperLogin returns the password or Kerberos credentials for ZooKeeper. They come from the
// JAAS file that the Java options name, in section Client or the section that
// zookeeper.sasl.clientconfig names. If both results are nil, the client does not authenticate.
func ZooKeeperLogin(javaOptions string) (*Account, *Kerberos, error) {
	if strings.EqualFold(JavaProperty(javaOptions, "zookeeper.sasl.client"), "false") {
		return nil, nil, nil
	}
	java, err := ReadJava(javaOptions)
	if err != nil {
		return nil, nil, err
	}
	file, err := java.Logins()
	if err != nil {
		return nil, nil, err
	}
	name := cmp.Or(LoginFile(javaOptions), "~/.java.login.config")
	section := JavaProperty(javaOptions, "zookeeper.sasl.clientconfig")
	if section == "" {
		section = "Client"
	}
	if len(file[section]) == 0 {
		return nil, nil, nil
	}
	m := file[section][0]
	switch m.Class {
	case krb5LoginModule:
		ticket, err := m.kerberos()
		if err == nil {
			err = java.checkKerberos()
		}
		if err != nil {
			return nil, nil, fmt.Errorf("%s: section %s: %w", name, section, err)
		}
		ticket.Service = JavaProperty(javaOptions, "zookeeper.sasl.client.username")
		if ticket.Service == "" {
			ticket.Service = "zookeeper"
		}
		return nil, &ticket, nil
	case digestLoginModule, PlainLoginModule, ScramLoginModule:
		// ZooKeeper's client accepts a username and password from any module
		for _, m := range file[section] {
			if m.Options["username"] != "" {
				return &Account{User: m.Options["username"], Password: m.Options["password"]}, nil, nil
			}
		}
		return nil, nil, fmt.Errorf("%s: section %s has no username", name, section)
	}
	return nil, nil, fmt.Errorf("%s: section %s uses %s, but only %s and %s are supported for ZooKeeper; "+
		"set -Dzookeeper.sasl.client=false to connect without SASL", name, section, m.Class, digestLoginModule, krb5LoginModule)
}

func (j Java) readJAASFile(name string) (JAASFile, error) {
	if name == "" {
		return JAASFile{}, nil
	}
	text, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}
	f, err := j.parseJAASFile(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return f, nil
}
