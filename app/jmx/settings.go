package jmx

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"barnabas/config"
	"barnabas/config/textfile"
	"barnabas/internal/security/ssl"
)

const prefix = "com.sun.management.jmxremote."

// Settings say where JMX is served, and to whom.
type Settings struct {
	Host           string // to listen on; empty for all interfaces
	Port           int    // of the registry
	ObjectPort     int    // 0: the registry's
	AdvertisedHost string // empty: the address that the client connected to

	TLS                    *tls.Config // set if one of the next two is
	RegistryTLS, ObjectTLS bool
	// Authenticate returns why a user may not connect. If it is nil, no login is required.
	Authenticate func(user, password string) error
}

// knownOptions are applied, or restrict nothing here: there is no local connector, the password
// file is never rewritten, and no class is deserialized.
var knownOptions = strings.Fields(`port host rmi.port ssl registry.ssl authenticate password.file access.file login.config
	ssl.enabled.cipher.suites ssl.enabled.protocols ssl.need.client.auth ssl.config.file
	local.only local.port password.toHashes serial.filter.pattern autodiscovery`)

// options are the JVM's system properties, over those of its management config file.
type options struct {
	values map[string]string
	err    error // the first invalid one
}

// FromEnvironment reads JMX_PORT and the JVM's options as Kafka's start script and Java do. It
// returns nil if they name no port, and an error if they ask for a restriction that cannot be
// applied.
func FromEnvironment(warn func(string)) (*Settings, error) {
	java, err := config.ReadJava(config.ServerJavaOptions())
	if err != nil {
		return nil, err
	}
	o := &options{values: map[string]string{}}
	if os.Getenv("KAFKA_JMX_OPTS") == "" { // the script's defaults; Java's own are true
		o.values[prefix+"authenticate"], o.values[prefix+"ssl"] = "false", "false"
	}
	if file := java.System["com.sun.management.config.file"]; file != "" {
		inFile, err := textfile.ReadProperties(file)
		if err != nil {
			return nil, fmt.Errorf("-Dcom.sun.management.config.file: %w", err)
		}
		maps.Copy(o.values, inFile)
	}
	maps.Copy(o.values, java.System)
	// The script puts JMX_PORT after KAFKA_JMX_OPTS and before these variables.
	later := config.JavaProperty(os.Getenv("KAFKA_OPTS")+" "+os.Getenv("EXTRA_ARGS"), prefix+"port")
	if o.values[prefix+"port"] = cmp.Or(later, os.Getenv("JMX_PORT"), o.get("port")); o.get("port") == "" {
		return nil, nil
	}
	return o.settings(ssl.Runtime{System: java.System, Security: java.Security, Warn: warn}, warn)
}

func (o *options) settings(runtime ssl.Runtime, warn func(string)) (*Settings, error) {
	for _, name := range slices.Sorted(maps.Keys(o.values)) {
		if option, ours := strings.CutPrefix(name, prefix); ours && !slices.Contains(knownOptions, option) {
			warn(fmt.Sprintf("-D%s is unknown and has no effect", name))
		}
	}
	s := &Settings{
		Host: strings.Trim(o.get("host"), "[]"), Port: o.port("port"), ObjectPort: o.port("rmi.port"),
		AdvertisedHost: strings.Trim(o.values["java.rmi.server.hostname"], `"'`),
		RegistryTLS:    o.flag("registry.ssl", false), ObjectTLS: o.flag("ssl", true),
	}
	authenticate, clientCertificates := o.flag("authenticate", true), o.flag("ssl.need.client.auth", false)
	err := o.err
	if err == nil && authenticate {
		s.Authenticate, err = o.authenticator()
	}
	if err == nil && (s.RegistryTLS || s.ObjectTLS) {
		s.TLS, err = o.tls(runtime, clientCertificates)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (o *options) get(option string) string { return strings.TrimSpace(o.values[prefix+option]) }

func (o *options) port(option string) int {
	port, err := strconv.ParseUint(cmp.Or(o.get(option), "0"), 10, 16)
	if err != nil {
		o.err = cmp.Or(o.err, fmt.Errorf("%s%s: %.100q is not a port", prefix, option, o.get(option)))
	}
	return int(port)
}

// flag is stricter than Java, which reads a misspelled true as false and then lets everyone in.
func (o *options) flag(option string, unset bool) bool {
	switch value := strings.ToLower(o.get(option)); value {
	case "":
		return unset
	case "true", "false":
		return value == "true"
	}
	o.err = cmp.Or(o.err, fmt.Errorf("-D%s%s: %.100q is neither true nor false", prefix, option, o.get(option)))
	return unset
}

func (o *options) authenticator() (func(user, password string) error, error) {
	if o.get("login.config") != "" {
		return nil, errors.New("-D" + prefix + "login.config: JAAS login modules cannot be loaded; use password.file and access.file")
	}
	files := userFiles{passwords: o.get("password.file"), access: o.get("access.file")}
	if files.passwords == "" || files.access == "" {
		return nil, errors.New("authentication is on; set -D" + prefix + "password.file and -D" + prefix + "access.file, or -D" + prefix + "authenticate=false")
	}
	_, _, err := files.read()
	return files.authenticate, err
}

func (o *options) tls(runtime ssl.Runtime, clientCertificates bool) (*tls.Config, error) {
	stores := runtime.System
	if file := o.get("ssl.config.file"); file != "" {
		err := checkPrivate(file)
		if err == nil {
			stores, err = textfile.ReadProperties(file)
		}
		if err != nil {
			return nil, fmt.Errorf("-D%sssl.config.file: %w", prefix, err)
		}
	}
	if stores["javax.net.ssl.keyStore"] == "" {
		return nil, errors.New("TLS is on; set -Djavax.net.ssl.keyStore, or -D" + prefix + "ssl=false")
	}
	// Package ssl takes Kafka's configs, so its messages are translated back.
	configs := map[string]string{"ssl.protocol": "TLS"}
	var translations []string
	set := func(config, property, value string) {
		configs[config], translations = value, append(translations, config, property)
	}
	for store, property := range map[string]string{"ssl.keystore": "javax.net.ssl.keyStore", "ssl.truststore": "javax.net.ssl.trustStore"} {
		if stores[property] != "" {
			set(store+".location", property, stores[property])
			set(store+".password", property+"Password", stores[property+"Password"])
			set(store+".type", property+"Type", cmp.Or(stores[property+"Type"], "PKCS12"))
		}
	}
	set("ssl.enabled.protocols", prefix+"ssl.enabled.protocols", o.get("ssl.enabled.protocols"))
	set("ssl.cipher.suites", prefix+"ssl.enabled.cipher.suites", o.get("ssl.enabled.cipher.suites"))
	clientAuth := "none"
	if clientCertificates {
		clientAuth = "required"
	}
	c, err := runtime.Server(func(name string) string { return configs[name] }, clientAuth)
	if err != nil {
		return nil, errors.New(strings.NewReplacer(translations...).Replace(err.Error()))
	}
	return c, nil
}
