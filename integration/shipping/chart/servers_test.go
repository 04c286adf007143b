package chart

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/app/environment"
	"barnabas/config"
	"barnabas/config/textfile"
)

// These tests give the rendered arguments, variables and files to the code that reads them in a
// container.

// host writes a container's mounted files to a directory, which takes the place of /etc/barnabas.
// A Secret's file holds the name of its key.
func host(t *testing.T, o objects, pod string, ordinal int, zone string) environment.Host {
	dir := t.TempDir()
	moved := strings.NewReplacer("/etc/barnabas", dir).Replace
	write := func(volume node, name, text string) {
		mount := o.container(pod).at("volumeMounts").named(volume.at("name").text())
		path := filepath.Join(moved(mount.at("mountPath").text()), name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(moved(text)), 0o644))
	}
	for _, volume := range o.pods()[pod].at("spec", "volumes").items() {
		files, _ := o["ConfigMap/"+volume.at("configMap", "name").text()].at("data").value.(map[string]any)
		for name, text := range files {
			write(volume, name, text.(string))
		}
		for _, item := range volume.at("secret", "items").items() {
			write(volume, item.at("path").text(), "the-"+item.at("key").text())
		}
	}
	args, vars := process(o.container(pod), ordinal, zone)
	h := environment.Host{Vars: vars, Files: os.DirFS(t.TempDir()), Text: textfile.Read, Properties: textfile.ReadProperties}
	for name, value := range vars {
		vars[name] = moved(value)
	}
	for _, arg := range args[2:] {
		if override, ok := strings.CutPrefix(moved(arg), "--override="); ok {
			h.Overrides = append(h.Overrides, override)
		} else {
			h.ConfigFile = moved(arg)
		}
	}
	return h
}

func broker(t *testing.T, o objects, ordinal int, zone string) (environment.Broker, *config.Values) {
	t.Helper()
	b, err := environment.ReadBroker(host(t, o, "barnabas", ordinal, zone))
	require.NoError(t, err)
	assert.Empty(t, b.Warnings)
	values, err := b.Values()
	require.NoError(t, err)
	assert.Empty(t, values.Unknown())
	return b, values
}

func TestABrokerTakesItsIdentityFromItsPod(t *testing.T) {
	o := render(t, external)
	for id, want := range []struct{ zone, address string }{{"", "a.example.com:30090"}, {"b", "b.example.com:9094"}, {"c", "[2001:db8::1]:30092"}} {
		_, v := broker(t, o, id, want.zone)
		assert.EqualValues(t, id, v.Int("broker.id"))
		assert.Equal(t, want.zone, v.String("broker.rack"))
		assert.Equal(t, fmt.Sprintf("INTERNAL://barnabas-%d.barnabas.kafka.svc.cluster.local:9092,EXTERNAL://%s", id, want.address),
			v.String("advertised.listeners"))
		assert.Equal(t, []string{"/var/lib/barnabas/logs"}, v.LogDirs())
		assert.EqualValues(t, 2, v.Int("min.insync.replicas"))
	}
	_, v := broker(t, render(t, single, "clusterDomain: example.internal"), 0, "")
	assert.Equal(t, "INTERNAL://barnabas-0.barnabas.kafka.svc.example.internal:9092", v.String("advertised.listeners"))
}

func TestASecuredBrokerCreatesItsUserAndProtectsItsZnodes(t *testing.T) {
	o := render(t, secured, external)
	b, v := broker(t, o, 0, "")
	assert.Equal(t, []environment.User{{Name: "the-username", Password: "the-password"}}, b.ScramUsers)
	assert.FileExists(t, config.LoginFile(b.JavaOptions))
	assert.True(t, v.Bool("zookeeper.set.acl"))
	assert.Equal(t, "INTERNAL:SASL_SSL,EXTERNAL:SASL_SSL", v.String("listener.security.protocol.map"))
	assert.Equal(t, "kafka.security.authorizer.AclAuthorizer", v.String("authorizer.class.name"))
	assert.Equal(t, "User:the-username;User:alice", v.String("super.users"))
	assert.Equal(t, "the-tls.key", v.String("ssl.keystore.key"))

	client, err := config.Read(host(t, o, "barnabas-test", 0, "").Vars["BARNABAS_COMMAND_CONFIG"], nil)
	require.NoError(t, err)
	assert.Equal(t, "SASL_SSL", client["security.protocol"])
	assert.Contains(t, client["sasl.jaas.config"], `username="the-username" password="the-password";`)
	assert.FileExists(t, client["ssl.truststore.location"])
}

func TestClientCertificatesAreRequiredOnEveryListener(t *testing.T) {
	o := render(t, certificates, external)
	b, v := broker(t, o, 0, "")
	assert.Empty(t, b.ScramUsers)
	assert.Equal(t, "INTERNAL:SSL,EXTERNAL:SSL", v.String("listener.security.protocol.map"))
	assert.Equal(t, "required", b.Configs["listener.name.internal.ssl.client.auth"])
	assert.Equal(t, "required", b.Configs["listener.name.external.ssl.client.auth"])
	assert.Equal(t, "User:CN=barnabas", v.String("super.users"))
	assert.Contains(t, o.properties(t, "client.properties"), "ssl.keystore.key")
}

func TestTheEmbeddedServersFormOneEnsemble(t *testing.T) {
	for _, size := range []int{1, 3, 5} {
		o := render(t, secured, fmt.Sprintf("zookeeper: {embedded: {replicas: %d}}", size))
		z, warnings, err := environment.ReadZooKeeper(host(t, o, "barnabas-zookeeper", size, ""))
		require.NoError(t, err)
		assert.Empty(t, warnings)
		assert.Equal(t, fmt.Sprint(size), z.ID)
		var connect []string
		for id := 1; id <= size; id++ {
			name := fmt.Sprintf("barnabas-zookeeper-%d.barnabas-zookeeper.kafka.svc.cluster.local", id)
			assert.Equal(t, name+":2888:3888", z.Keys[fmt.Sprint("server.", id)])
			connect = append(connect, name+":"+z.Keys["clientPort"])
		}
		assert.NotContains(t, z.Keys, fmt.Sprint("server.", size+1))
		assert.Equal(t, strings.Join(connect, ","), o.properties(t, "server.properties")["zookeeper.connect"])
		assert.Equal(t, "/var/lib/barnabas/zookeeper", z.Keys["dataDir"])
		assert.Equal(t, "true", z.Keys["quorumListenOnAllIPs"])
		assert.Equal(t, "true", z.Keys["sessionRequireClientSASLAuth"])
	}
}

func TestConfigsArriveAsTheyWereWritten(t *testing.T) {
	got := render(t, `
brokers:
  config:
    log.segment.bytes: 1000000
    log.retention.bytes: 5000000000000
    log.flush.interval.ms: "9223372036854775807"
    log.cleaner.min.cleanable.ratio: 0.25
    auto.create.topics.enable: false
    min.insync.replicas: null
    ssl.endpoint.identification.algorithm: ""
    ssl.principal.mapping.rules: |
      RULE:^CN=(\w+)é$/$1/,
      log.dirs=/elsewhere
    listener.name.internal.max.connections: 10
    listener.name.external.plain.sasl.jaas.config: ${dir:/etc/barnabas/secrets:plain}
    rsm.config.storage.s3.bucket.name: records`).properties(t, "server.properties")
	assert.Subset(t, got, map[string]string{
		"log.segment.bytes": "1000000", "log.retention.bytes": "5000000000000", "log.flush.interval.ms": "9223372036854775807",
		"log.cleaner.min.cleanable.ratio": "0.25", "auto.create.topics.enable": "false", "ssl.endpoint.identification.algorithm": "",
		"ssl.principal.mapping.rules": "RULE:^CN=(\\w+)é$/$1/,\nlog.dirs=/elsewhere", "log.dirs": "/var/lib/barnabas/logs",
		"listener.name.internal.max.connections": "10", "rsm.config.storage.s3.bucket.name": "records",
		"listener.name.external.plain.sasl.jaas.config": "${dir:/etc/barnabas/secrets:plain}",
	})
	assert.NotContains(t, got, "min.insync.replicas")
}
