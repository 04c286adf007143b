package connect

import (
	"cmp"
	"fmt"
	"strings"

	"barnabas/config"
)

// adoptLibrdkafkaLogin gives the PLAIN or SCRAM login of a file for kcat or librdkafka the names of
// Java's configs. Such a file is left alone if it also has a JAAS entry, which Java's tools would use.
func adoptLibrdkafkaLogin(props map[string]string) {
	mechanism := strings.ToUpper(cmp.Or(props["sasl.mechanism"], props["sasl.mechanisms"]))
	module := config.ScramLoginModule
	if mechanism == config.Plain {
		module = config.PlainLoginModule
	} else if !strings.HasPrefix(mechanism, "SCRAM-") {
		return
	}
	if props["sasl.username"] == "" || props["sasl.jaas.config"] != "" || hasClientSection() {
		return
	}
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace
	props["sasl.mechanism"] = mechanism
	props["sasl.jaas.config"] = fmt.Sprintf(`%s required username="%s" password="%s";`, module, escape(props["sasl.username"]), escape(props["sasl.password"]))
	if authority := props["ssl.ca.location"]; authority != "" && props["ssl.truststore.location"] == "" {
		props["ssl.truststore.location"] = authority
		props["ssl.truststore.type"] = "PEM"
	}
}

// hasClientSection reports whether the JAAS file has a client's login. A file that cannot be read may.
func hasClientSection() bool {
	java, err := config.ReadJava(config.JavaOptions())
	if err != nil {
		return true
	}
	file, err := java.Logins()
	return err != nil || len(file["KafkaClient"]) > 0
}
