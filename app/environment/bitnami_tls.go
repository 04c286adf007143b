package environment

import (
	"cmp"
	"slices"
	"strings"

	"barnabas/config"
)

func (r *reader) storeType(variable, value string) string {
	kind := strings.ToUpper(cmp.Or(value, "JKS"))
	if kind != "JKS" && kind != "PEM" {
		r.fail("%s is %.20q; expected JKS or PEM", variable, value)
	}
	return kind
}

func (r *reader) certificateFile(name string) string {
	path := r.bitnamiFile("certs/" + name)
	if path == "" {
		r.fail("TLS needs the file %s; mount it in %s/certs", name, bitnamiConfigs)
	}
	return path
}

func (r *reader) bitnamiStores(set, own map[string]string) {
	kind, password := r.storeType("KAFKA_TLS_TYPE", own["TLS_TYPE"]), own["CERTIFICATE_PASSWORD"]
	pem := func(path string) string {
		if path != "" {
			return r.content("KAFKA_TLS_TYPE=PEM", path)
		}
		return ""
	}
	setDefault(set, "ssl.key.password", password)
	if set["ssl.keystore.location"]+set["ssl.keystore.key"] == "" {
		set["ssl.keystore.type"] = kind
		if kind == "PEM" {
			set["ssl.keystore.key"] = pem(r.certificateFile("kafka.keystore.key"))
			set["ssl.keystore.certificate.chain"] = pem(r.certificateFile("kafka.keystore.pem"))
		} else {
			set["ssl.keystore.location"] = r.certificateFile("kafka.keystore.jks")
		}
	}
	if set["ssl.truststore.location"]+set["ssl.truststore.certificates"] == "" {
		set["ssl.truststore.type"] = kind
		trusted := r.mounted(own["TLS_TRUSTSTORE_FILE"])
		if trusted == "" {
			trusted = r.certificateFile("kafka.truststore." + strings.ToLower(kind))
		}
		if kind == "PEM" {
			set["ssl.truststore.certificates"] = pem(trusted)
		} else {
			set["ssl.truststore.location"] = trusted
		}
	}
	for _, store := range []string{"ssl.keystore.", "ssl.truststore."} {
		if set[store+"location"] != "" && !strings.EqualFold(set[store+"type"], "PEM") {
			setDefault(set, store+"password", password)
		}
	}
}

// bitnamiClientAuth requires client certificates unless a variable says otherwise. Bitnami 2.8 does
// so only if a listener has one of its three names.
func (r *reader) bitnamiClientAuth(b *Broker, own map[string]string, listeners []config.Listener) {
	const key = "ssl.client.auth"
	set, given, levels := b.Configs, own["TLS_CLIENT_AUTH"], []string{"none", "requested", "required"}
	mode := cmp.Or(given, "required")
	if !slices.Contains(levels, mode) {
		r.fail("KAFKA_TLS_CLIENT_AUTH is %.20q; expected none, requested or required", mode)
	}
	applies := b.Style != oldBitnami || given != "" || slices.ContainsFunc(listeners, func(l config.Listener) bool {
		return l.Encrypted() && l.Name == "INTERNAL" || onlyTLS(l) && (l.Name == "CLIENT" || l.Name == "EXTERNAL")
	})
	if current := strings.ToLower(set[key]); applies && slices.Index(levels, current) < slices.Index(levels, mode) {
		if current != "" && given == "" && b.Style != oldBitnami && slices.ContainsFunc(listeners, onlyTLS) {
			r.fail("%s is %.20q, but KAFKA_TLS_CLIENT_AUTH is required by default, and Bitnami's versions differ in which wins; "+
				"set KAFKA_TLS_CLIENT_AUTH", cmp.Or(r.origins[key], key), current)
		}
		set[key] = mode
	}
	setDefault(set, config.OnListener(interBrokerListener(set), key), own["TLS_INTER_BROKER_AUTH"])
	for _, l := range listeners {
		scoped := config.OnListener(l.Name, key)
		if mode := own["TLS_"+l.Name+"_CLIENT_AUTH"]; mode != "" && (set[scoped] == "" || mode == "required") {
			set[scoped], r.origins[scoped] = mode, "KAFKA_TLS_"+l.Name+"_CLIENT_AUTH"
		}
	}
}

// onlyTLS tells the listeners that ssl.client.auth applies to.
func onlyTLS(l config.Listener) bool { return l.Encrypted() && !l.Authenticated() }

func (r *reader) bitnamiZooKeeperTLS(set, own map[string]string) {
	kind := r.storeType("KAFKA_ZOOKEEPER_TLS_TYPE", own["ZOOKEEPER_TLS_TYPE"])
	trusted := r.mounted(own["ZOOKEEPER_TLS_TRUSTSTORE_FILE"])
	if trusted == "" {
		trusted = r.certificateFile("zookeeper.truststore." + strings.ToLower(kind))
	}
	if r.bitnamiFile("certs/zookeeper.keystore.key") != "" && kind == "PEM" && set["zookeeper.ssl.keystore.location"] == "" {
		r.fail("zookeeper.keystore.key is not read; put the key and its certificate in one file, and name it in KAFKA_CFG_ZOOKEEPER_SSL_KEYSTORE_LOCATION")
	}
	for key, value := range map[string]string{
		"client.enable": "true", "truststore.location": trusted,
		"keystore.location":   r.bitnamiFile("certs/zookeeper.keystore." + strings.ToLower(kind)),
		"truststore.password": own["ZOOKEEPER_TLS_TRUSTSTORE_PASSWORD"], "keystore.password": own["ZOOKEEPER_TLS_KEYSTORE_PASSWORD"],
	} {
		setDefault(set, "zookeeper.ssl."+key, value)
	}
	if kind == "PEM" {
		setDefault(set, "zookeeper.ssl.keystore.type", kind)
		setDefault(set, "zookeeper.ssl.truststore.type", kind)
	}
	setDefault(set, "zookeeper.clientCnxnSocket", "org.apache.zookeeper.ClientCnxnSocketNetty")
	if strings.EqualFold(own["ZOOKEEPER_TLS_VERIFY_HOSTNAME"], "false") {
		set["zookeeper.ssl.endpoint.identification.algorithm"] = ""
	}
}
