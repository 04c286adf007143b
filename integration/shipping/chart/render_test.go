package chart

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"

	"barnabas/config/textfile"
	"barnabas/integration/lane"
)

const (
	root  = "../../.."
	chart = root + "/packaging/helm/barnabas"
)

// The values of the installs that several tests look at.
const (
	withImage = `image: {repository: registry.example.com/barnabas}`
	secured   = `
tls: {existingSecret: my-tls}
sasl: {existingSecret: my-sasl}
acls: {enabled: true, superUsers: ["User:alice"]}
zookeeper: {existingSecret: my-zookeeper, embedded: {allowUnauthenticatedPeers: true}}
console: {existingSecret: my-console}`
	certificates = `
tls: {existingSecret: my-tls, clientAuth: required}
acls: {enabled: true, superUsers: ["User:CN=barnabas"]}
zookeeper: {existingSecret: my-zookeeper, connect: "zk:2181"}
console: {enabled: false}`
	apache   = `zookeeper: {connect: "zk1:2181,zk2:2181/kafka"}`
	external = `
external:
  serviceType: NodePort
  addresses:
    - {host: a.example.com, port: 30090}
    - {host: b.example.com, port: 9094, nodePort: 30091, annotations: {team: data}}
    - {host: "[2001:db8::1]", port: 30092}
    - {host: spare.example.com, port: 30093}`
	monitored = `monitoring: {podMonitor: true, prometheusRule: true, labels: {release: prometheus}}`
	single    = `
zookeeper: {embedded: {replicas: 1}}
brokers:
  replicas: 1
  config: {default.replication.factor: 1, min.insync.replicas: 1, offsets.topic.replication.factor: 1,
    transaction.state.log.replication.factor: 1, transaction.state.log.min.isr: 1}`
)

// firstInstalls use only values that the chart's first release has.
var firstInstalls = map[string][]string{
	"default": nil, "secured": {secured, external}, "certificates": {certificates}, "apache": {apache},
	"monitored": {monitored}, "single": {single},
}

// shipped returns one of the chart's values files.
func shipped(name string) string {
	text, err := os.ReadFile(chart + "/values-" + name + ".yaml")
	if err != nil {
		panic(err)
	}
	return string(text)
}

// helm runs helm with one values file for each text, away from the user's clusters and plug-ins.
func helm(t *testing.T, values []string, args ...string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	for i, text := range values {
		file := filepath.Join(dir, strconv.Itoa(i)+".yaml")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
		args = append(args, "--values", file)
	}
	var stderr bytes.Buffer
	cmd := exec.Command(lane.Helm(t), args...)
	cmd.Env, cmd.Stderr = []string{"HOME=" + dir, "KUBECONFIG=" + filepath.Join(dir, "none")}, &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s%s", err, out, &stderr)
	}
	return string(out), err
}

// A node is a part of a Kubernetes object.
type node struct{ value any }

// at follows a path of keys and indexes. The result is empty if the path does not exist.
func (n node) at(path ...any) node {
	for _, step := range path {
		object, _ := n.value.(map[string]any)
		switch items := n.items(); step := step.(type) {
		case string:
			n = node{object[step]}
		case int:
			if n = (node{}); step < len(items) {
				n = items[step]
			}
		}
	}
	return n
}

func (n node) items() (items []node) {
	list, _ := n.value.([]any)
	for _, item := range list {
		items = append(items, node{item})
	}
	return items
}

func (n node) text() string {
	text, _ := n.value.(string)
	return text
}

// named returns the item of a list that has this name.
func (n node) named(name string) node {
	for _, item := range n.items() {
		if item.at("name").text() == name {
			return item
		}
	}
	return node{}
}

func (n node) is(t *testing.T, want string, why ...any) {
	t.Helper()
	var value any
	require.NoError(t, yaml.Unmarshal([]byte(want), &value))
	require.Equal(t, value, n.value, why...)
}

// selects tells whether the node's labels are among those of the pod.
func (n node) selects(pod node) bool {
	labels, _ := n.value.(map[string]any)
	for name, value := range labels {
		if pod.at("metadata", "labels", name).value != value {
			return false
		}
	}
	return true
}

// objects holds the rendered objects by KIND/NAME.
type objects map[string]node

func render(t *testing.T, values ...string) objects { return renderAs(t, "barnabas", values...) }

func renderAs(t *testing.T, release string, values ...string) objects {
	t.Helper()
	out, err := helm(t, append([]string{withImage}, values...), "template", release, chart, "--namespace", "kafka")
	require.NoError(t, err)
	return parse(t, out)
}

func parse(t *testing.T, manifest string) objects {
	t.Helper()
	all := objects{}
	for decoder := yaml.NewDecoder(strings.NewReader(manifest)); ; {
		var n node
		err := decoder.Decode(&n.value)
		if errors.Is(err, io.EOF) {
			return all
		}
		require.NoError(t, err)
		if n.value != nil {
			name := n.at("kind").text() + "/" + n.at("metadata", "name").text()
			require.NotContains(t, all, name)
			all[name] = n
		}
	}
}

func (o objects) ofKind(kind string) objects {
	found := objects{}
	for name, n := range o {
		if name, ok := strings.CutPrefix(name, kind+"/"); ok {
			found[name] = n
		}
	}
	return found
}

// pods returns the test's pod and the templates of the StatefulSets.
func (o objects) pods() objects {
	pods := o.ofKind("Pod")
	for name, set := range o.ofKind("StatefulSet") {
		pods[name] = set.at("spec", "template")
	}
	return pods
}

func (o objects) container(pod string) node { return o.pods()[pod].at("spec", "containers", 0) }

func (o objects) properties(t *testing.T, file string) map[string]string {
	t.Helper()
	set, err := textfile.ParseProperties(o["ConfigMap/barnabas"].at("data", file).text())
	require.NoError(t, err)
	return set
}

// process returns the arguments and variables that a kubelet gives the container of a pod with this
// ordinal and zone.
func process(container node, ordinal int, zone string) (args []string, vars map[string]string) {
	labels := map[string]string{
		"metadata.labels['apps.kubernetes.io/pod-index']": strconv.Itoa(ordinal),
		"metadata.labels['topology.kubernetes.io/zone']":  zone,
	}
	vars = map[string]string{}
	var references []string
	for _, v := range container.at("env").items() {
		name := v.at("name").text()
		vars[name] = cmp.Or(v.at("value").text(), labels[v.at("valueFrom", "fieldRef", "fieldPath").text()])
		references = append(references, "$("+name+")", vars[name])
	}
	for _, arg := range container.at("args").items() {
		args = append(args, strings.NewReplacer(references...).Replace(arg.text()))
	}
	return args, vars
}
