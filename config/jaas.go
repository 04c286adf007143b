package config

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"barnabas/textfile"
)

// LoginModule is one entry of a JAAS configuration: a Java class, and what it is told. Its options hold secrets.
type LoginModule struct {
	Class   string
	Options map[string]string
}

// The classes of the mechanisms that are served.
const (
	PlainLoginModule = "org.apache.kafka.common.security.plain.PlainLoginModule"
	ScramLoginModule = "org.apache.kafka.common.security.scram.ScramLoginModule"
)

// moduleOf is the class of a mechanism.
func moduleOf(mechanism string) string {
	if mechanism == Plain {
		return PlainLoginModule
	}
	return ScramLoginModule
}

// Account is as whom a client authenticates. With ByToken, User is the id of a delegation token and Password its HMAC in base64 (KIP-48).
type Account struct {
	User, Password string
	ByToken        bool
}

// Login finds as whom to authenticate by a mechanism.
func Login(modules []LoginModule, mechanism string) (a Account, found bool) {
	for _, m := range modules {
		if user, named := m.Options["username"]; named && m.Class == moduleOf(mechanism) {
			return Account{User: user, Password: m.Options["password"], ByToken: strings.EqualFold(m.Options["tokenauth"], "true")}, true
		}
	}
	return Account{}, false
}

// JAASFile is what a JAAS file says, by the names of its sections.
type JAASFile map[string][]LoginModule

const loginConfigProperty = "java.security.auth.login.config"

// LoginFile finds the JAAS file that the options of a Java program name; "" when they name none.
func LoginFile(javaOptions string) string {
	name, err := Java{System: systemProperties(javaOptions)}.file(loginConfigProperty)
	if err != nil {
		return JavaProperty(javaOptions, loginConfigProperty) // opening it fails, and shows the reference
	}
	return name
}

// Logins reads the JAAS file that -Djava.security.auth.login.config names, or else
// ~/.java.login.config if there is one.
func (j Java) Logins() (JAASFile, error) {
	name, err := j.file(loginConfigProperty)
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

// digestLoginModule is how ZooKeeper's clients authenticate by DIGEST-MD5.
const digestLoginModule = "org.apache.zookeeper.server.auth.DigestLoginModule"

// ZooKeeperLogin is as whom ZooKeeper is to know this process, from the options of a Java program: by the account or the login to Kerberos in section Client of their JAAS file, or in that which
// zookeeper.sasl.clientconfig names. Both nil: as nobody.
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
		if ticket.Service = JavaProperty(javaOptions, "zookeeper.sasl.client.username"); ticket.Service == "" {
			ticket.Service = "zookeeper"
		}
		return nil, &ticket, nil
	case digestLoginModule, PlainLoginModule: // ZooKeeper's client takes a name and a password from whichever module has them
		if m.Options["username"] == "" {
			return nil, nil, fmt.Errorf("%s: section %s has no username", name, section)
		}
		return &Account{User: m.Options["username"], Password: m.Options["password"]}, nil, nil
	}
	return nil, nil, fmt.Errorf("%s: section %s uses %s, but only %s and %s are supported for ZooKeeper; set -Dzookeeper.sasl.client=false to connect without SASL", name, section, m.Class, digestLoginModule, krb5LoginModule)
}

// ReadJAASFile reads a JAAS file; no name is an empty one. ${property} refers to the -D options of
// [JavaOptions].
func ReadJAASFile(name string) (JAASFile, error) {
	return Java{System: systemProperties(JavaOptions())}.readJAASFile(name)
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
