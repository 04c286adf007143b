package chart

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const record = "barnabas-barnabas-fixed"

// apiServer returns helm's options for a dry run against an API server that has no objects but the
// installed release's records of its fixed values.
func apiServer(t *testing.T, installed objects) []string {
	type object = map[string]any
	responses := object{
		"/version": object{"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
		"/api":     object{"versions": []string{"v1"}},
	}
	for name, configMap := range installed.ofKind("ConfigMap") {
		if strings.HasSuffix(name, "-fixed") {
			responses["/api/v1/namespaces/kafka/configmaps/"+name] = configMap.value
		}
	}
	var groups []object
	for path, kinds := range map[string]string{
		"/api/v1": "ConfigMap Service ServiceAccount Pod", "/apis/apps/v1": "StatefulSet", "/apis/policy/v1": "PodDisruptionBudget",
		"/apis/networking.k8s.io/v1": "NetworkPolicy", "/apis/monitoring.coreos.com/v1": "PodMonitor PrometheusRule",
	} {
		var resources []object
		for kind := range strings.FieldsSeq(kinds) {
			resources = append(resources, object{"name": strings.ToLower(kind) + "s", "kind": kind, "namespaced": true})
		}
		version := strings.SplitN(path, "/", 3)[2]
		responses[path] = object{"groupVersion": version, "resources": resources}
		if group, _, ok := strings.Cut(version, "/"); ok {
			groups = append(groups, object{"name": group, "versions": []object{{"groupVersion": version, "version": "v1"}}})
		}
	}
	responses["/apis"] = object{"groups": groups}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if responses[r.URL.Path] == nil {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		assert.NoError(t, json.NewEncoder(w).Encode(responses[r.URL.Path]))
	}))
	t.Cleanup(server.Close)
	return []string{"--namespace=kafka", "--dry-run=server", "--disable-openapi-validation", "--kube-apiserver=" + server.URL}
}

func upgrade(t *testing.T, installed objects, values ...string) (string, error) {
	t.Helper()
	args := append([]string{"template", "barnabas", chart, "--is-upgrade"}, apiServer(t, installed)...)
	return helm(t, append([]string{withImage}, values...), args...)
}

func TestAnUpgradeCannotChangeAFixedValue(t *testing.T) {
	const move = `. Follow "Change a fixed value" in docs/kubernetes.md, and "Move to another ZooKeeper" in docs/zookeeper.md`
	require.Contains(t, read(t, root+"/docs/kubernetes.md"), "\n## Change a fixed value\n")
	require.Contains(t, read(t, root+"/docs/zookeeper.md"), "\n## Move to another ZooKeeper\n")
	for _, c := range []struct{ installed, upgraded, name, change string }{
		{"", apache, "zookeeper.connect", `"" to "zk1:2181,zk2:2181/kafka"` + move},
		{apache, "", "zookeeper.connect", `"zk1:2181,zk2:2181/kafka" to ""` + move},
		{apache, "zookeeper: {connect: 'zk1:2181,zk2:2181'}", "zookeeper.connect", `"zk1:2181,zk2:2181/kafka" to "zk1:2181,zk2:2181"` + move},
		{"", "zookeeper: {embedded: {replicas: 5}}", "zookeeper.embedded.replicas", `"3" to "5"` + move},
		{"", "zookeeper: {existingSecret: login}", "zookeeper.existingSecret", `"not set" to "set"`},
		{"", "tls: {existingSecret: my-tls}", "tls.existingSecret", `"not set" to "set"`},
		{secured, "", "sasl.existingSecret", `"set" to "not set"`},
		{shipped("production"), "", "zookeeper.apache.enabled", `"true" to "false"` + move},
		{shipped("production"), "zookeeper: {apache: {enabled: true, replicas: 5}}", "zookeeper.apache.replicas", `"3" to "5"` + move},
		{"brokers: {logDirectory: data}", "", "brokers.logDirectory", `"data" to "logs"`},
		{"", "nameOverride: kafka", "nameOverride", `"barnabas" to "kafka"`},
		{"nameOverride: kafka", "", "nameOverride", `"kafka" to "barnabas"`},
		{"", "fullnameOverride: kafka", "fullnameOverride", `"barnabas" to "kafka"`},
		{"", "clusterDomain: example.internal", "clusterDomain", `"cluster.local" to "example.internal"`},
		{"", "brokers: {persistence: {size: 1Ti}}", "brokers.persistence.size", `"100Gi" to "1Ti"`},
		{"", "console: {persistence: {storageClass: fast}}", "console.persistence.storageClass", `"" to "fast"`},
	} {
		_, err := upgrade(t, render(t, c.installed), c.upgraded)
		assert.ErrorContains(t, err, c.name+": an upgrade cannot change this from "+c.change)
	}
}

func TestAnUpgradeCanChangeTheOtherValues(t *testing.T) {
	installed := render(t, secured)
	installed["ConfigMap/"+record].at("immutable").is(t, "true")
	out, err := upgrade(t, installed, secured, external, `
image: {tag: 9.9.9}
brokers: {replicas: 4, config: {num.partitions: 6}}
tls: {existingSecret: renewed}
sasl: {existingSecret: second-user}`)
	require.NoError(t, err)
	assert.Equal(t, installed["ConfigMap/"+record], parse(t, out)["ConfigMap/"+record])
}
