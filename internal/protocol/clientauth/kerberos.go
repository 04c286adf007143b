package clientauth

import (
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"barnabas/config"
	"barnabas/internal/protocol/auth"
	"barnabas/internal/security/kerberos"
)

// kerberosLogin is the client side of GSSAPI, configured by the JAAS login modules.
func kerberosLogin(props map[string]string, modules []config.LoginModule, javaOptions string) (sasl.Mechanism, error) {
	login, found, err := config.KerberosLogin(modules, props["sasl.kerberos.service.name"])
	if err != nil {
		return nil, &InvalidError{Reason: err.Error()}
	}
	if !found && props["sasl.mechanism"] == "" {
		return nil, &InvalidError{Reason: "sasl.mechanism is not set: set it to SCRAM-SHA-256, SCRAM-SHA-512, PLAIN or OAUTHBEARER. " +
			"Its default, GSSAPI, needs a Krb5LoginModule entry in sasl.jaas.config, or in the KafkaClient section of the JAAS file in KAFKA_OPTS"}
	}
	if !found {
		return nil, &InvalidError{Reason: "GSSAPI needs a Krb5LoginModule entry in sasl.jaas.config, " +
			"or in the KafkaClient section of the JAAS file in KAFKA_OPTS"}
	}
	tickets := kerberos.NewTickets(kerberos.Account{
		ConfigFile: config.KerberosFile(javaOptions), Cache: login.Cache, Principal: login.Principal, KeyTable: login.KeyTable, Now: time.Now,
	})
	return auth.ClientGSSAPI(tickets, login.Service), nil
}
