package chart

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/pki"
)

func TestTheStableListenerIsSecuredAsPort9092Is(t *testing.T) {
	o := render(t, secured, external, `
tls: {clientAuth: required}
stableAddresses: {enabled: true}
brokers: {config: {listener.name.internal.ssl.enabled.protocols: TLSv1.3}}`)
	b, v := broker(t, o, 1, "")
	assert.Equal(t, "INTERNAL:SASL_SSL,STABLE:SASL_SSL,EXTERNAL:SASL_SSL", v.String("listener.security.protocol.map"))
	assert.Equal(t, "INTERNAL://barnabas-1.barnabas.kafka.svc.cluster.local:9092,STABLE://barnabas-1-stable.kafka.svc.cluster.local:9093,"+
		"EXTERNAL://b.example.com:9094", v.String("advertised.listeners"))
	configsOf := func(listener string) map[string]string {
		found := map[string]string{}
		for name, value := range b.Configs {
			if name, ok := strings.CutPrefix(name, "listener.name."+listener+"."); ok {
				found[name] = value
			}
		}
		return found
	}
	assert.Subset(t, configsOf("stable"), map[string]string{"ssl.client.auth": "required", "ssl.enabled.protocols": "TLSv1.3"})
	assert.Equal(t, configsOf("internal"), configsOf("stable"))

	o.container("barnabas").at("ports").named("stable").at("containerPort").is(t, "9093")
	assert.Equal(t, []string{"barnabas"}, selected(o, o["Service/barnabas-bootstrap"].at("spec", "selector")))
	for id := range 3 {
		spec := o[fmt.Sprintf("Service/barnabas-%d-stable", id)].at("spec")
		spec.at("selector", "statefulset.kubernetes.io/pod-name").is(t, fmt.Sprint("barnabas-", id))
		spec.at("ports").is(t, "[{name: stable, port: 9093, targetPort: stable}]")
		assert.Nil(t, spec.at("clusterIP").value)
	}
}

func TestAStoppedBrokerRefusesClientsBeforeItsContainerEnds(t *testing.T) {
	const stable, delay = "stableAddresses: {enabled: true}", "BARNABAS_EXIT_DELAY_SECONDS"
	render(t, stable).container("barnabas").at("env").named(delay).at("value").is(t, "'5'")
	// This delay outlasts the test on any machine.
	m := oneBroker(t, stable, "brokers: {extraEnv: [{name: "+delay+", value: '3600'}]}")
	m.objects.container("barnabas").at("env").named(delay).at("value").is(t, "'3600'")
	broker := m.pod(t, "barnabas", 0, cluster.Binary(t)).start(t).awaitBroker(t)
	address := m.address(t, "barnabas-0", "9093")
	open, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer open.Close()

	require.NoError(t, broker.cmd.Process.Signal(syscall.SIGTERM))
	broker.awaitLog(t, "Exiting in 1h")
	assert.Contains(t, broker.log(), "shut down completed")
	require.NoError(t, open.SetReadDeadline(time.Now().Add(patience)))
	_, err = open.Read(make([]byte, 1))
	assert.True(t, errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET), "the open connection: %v", err)
	_, err = net.Dial("tcp", address)
	assert.ErrorIs(t, err, syscall.ECONNREFUSED)

	require.NoError(t, broker.cmd.Process.Kill())
	assert.EqualError(t, broker.cmd.Wait(), "signal: killed", "the process was still running")
}

func TestOnlyTheExternalListenerHasTLSAndSASL(t *testing.T) {
	m := oneBroker(t, `
external:
  addresses: [{host: barnabas-0.svc.cluster.local, port: 9094}]
  securityProtocol: SASL_SSL
  tls: {existingSecret: public}`)
	root := pki.Root(t, "root")
	m.writeSecret(t, "public", tlsSecret(t, root.Issue(t, "barnabas", pki.Loopback)))
	broker := m.pod(t, "barnabas", 0, cluster.Binary(t)).start(t).awaitBroker(t)
	broker.run(t, "billing-secret\n", "user", "add", "billing")
	broker.run(t, "", "topic", "create", "orders")

	list := func(password string) (string, error) {
		file := pki.Write(t, "client.properties", fmt.Appendf(nil, `security.protocol=SASL_SSL
ssl.truststore.location=%s
ssl.truststore.password=%s
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="billing" password=%q;`,
			pki.TrustStore(t, root), pki.Password, password))
		return broker.exec(t, "", "topic", "list", "--bootstrap-server", m.address(t, "barnabas-0", "9094"), "--command-config", file)
	}
	await(t, "the user's login", func() bool {
		out, err := list("billing-secret")
		return err == nil && strings.Contains(out, "orders")
	})
	out, err := list("wrong")
	require.Error(t, err, out)
	broker.awaitLog(t, "Failed authentication with")

	renewed := root.Issue(t, "barnabas", pki.Loopback)
	m.writeSecret(t, "public", tlsSecret(t, renewed))
	await(t, "the renewed certificate", func() bool { return m.serves(t, "9094", renewed) })
}

func TestTheExternalListenerIsNeverTheWeakerOne(t *testing.T) {
	for _, c := range []struct{ base, change, message string }{
		{secured, "external: {securityProtocol: SASL_PLAINTEXT}", "SASL_PLAINTEXT is weaker than SASL_SSL"},
		{secured, "external: {securityProtocol: SSL}", "weaker authentication"},
		{certificates, "external: {tls: {clientAuth: none}}", "weaker authentication"},
		{secured, "{tls: {clientAuth: required}, external: {tls: {clientAuth: none}}}", "weaker authentication"},
		{secured, "{sasl: {existingSecret: ''}, external: {securityProtocol: SASL_SSL}}", "acls.enabled: ACLs need"},
		{"", "external: {serviceType: LoadBalancer}", "anyone who reaches the load balancers"},
		{"", "external: {serviceType: LoadBalancer, tls: {existingSecret: public}}", "anyone who reaches the load balancers"},
		{"", "external: {securityProtocol: SSL}", "external.tls.existingSecret: SSL needs a certificate"},
		{"", "external: {tls: {clientAuth: required}}", "external.tls: this has no effect"},
		{"", "external: {addresses: [], securityProtocol: SASL_PLAINTEXT}", "have no effect without addresses"},
	} {
		assert.Contains(t, refusal(t, withImage, external, c.base, c.change), c.message)
	}
	_, v := broker(t, render(t, external, certificates, "external: {securityProtocol: SASL_SSL, tls: {clientAuth: none}}"), 0, "")
	assert.Equal(t, "INTERNAL:SSL,EXTERNAL:SASL_SSL", v.String("listener.security.protocol.map"))
	_, v = broker(t, render(t, external, "external: {tls: {existingSecret: public, clientAuth: required}}"), 0, "")
	assert.Equal(t, "INTERNAL:PLAINTEXT,EXTERNAL:SSL", v.String("listener.security.protocol.map"))
	assert.Equal(t, "required", v.ForListener("EXTERNAL", "ssl.client.auth"))
	assert.FileExists(t, v.ForListener("EXTERNAL", "ssl.truststore.location"))
}

func TestLoadBalancersNeedALoginSourceRangesOrPlaintextWrittenOut(t *testing.T) {
	for _, more := range []string{secured, "external: {loadBalancerSourceRanges: [10.0.0.0/8]}", "external: {securityProtocol: PLAINTEXT}"} {
		render(t, external, "external: {serviceType: LoadBalancer}", more)["Service/barnabas-0-external"].at("spec", "type").is(t, "LoadBalancer")
	}
}
