package listeners

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/brokertest"
	"barnabas/broker/security"
	"barnabas/config"
)

func TestDynamicListenerChangesAreValidated(t *testing.T) {
	const inside, outside = "INSIDE://127.0.0.1:9092", "OUTSIDE://127.0.0.1:9093"
	with := func(listeners, protocols, advertised string) *config.Values {
		v, err := config.New(map[string]string{"listeners": listeners, "listener.security.protocol.map": protocols, "advertised.listeners": advertised, "inter.broker.listener.name": "INSIDE"})
		require.NoError(t, err)
		return v
	}
	const plain, mixed, more = "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT", "INSIDE:PLAINTEXT,OUTSIDE:SSL", "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,MORE:PLAINTEXT,PROVEN:SASL_PLAINTEXT"
	bound, file := with(inside+","+outside, plain, inside), with("INSIDE://127.0.0.1:9095", plain, "INSIDE://127.0.0.1:9095")
	s, err := security.New(t.Context(), bound, "", security.NewCredentials(nil, brokertest.Log()), nil, brokertest.Log())
	require.NoError(t, err)
	for _, c := range []struct {
		then    *config.Values
		refusal string
	}{
		{with(inside+","+outside, plain, inside+",OUTSIDE://elsewhere:9093"), ""},
		{file, ""},
		{with(inside, plain, inside), ""},
		{with(inside+",MORE://127.0.0.1:9094", more, inside), ""},
		{with(inside+","+outside, mixed, inside), "Security protocol cannot be updated for existing listener OUTSIDE"},
		{with(inside+",OUTSIDE://127.0.0.1:9094", plain, inside), "The address of listener OUTSIDE cannot be updated dynamically: add a listener with another name, or edit server.properties and restart the broker"},
		{with(inside+",PROVEN://127.0.0.1:9094", more, inside), "listener PROVEN: GSSAPI has no login: listener.name.proven.gssapi.sasl.jaas.config, or the JAAS file in KAFKA_OPTS, needs a Krb5LoginModule entry"},
	} {
		err := CheckChange(t.Context(), s, file, c.then)
		if c.refusal == "" {
			assert.NoError(t, err)
		} else {
			assert.EqualError(t, err, "org.apache.kafka.common.config.ConfigException: "+c.refusal)
		}
	}
	assert.Len(t, s.Listeners(), 2, "nothing is opened by asking")
}
