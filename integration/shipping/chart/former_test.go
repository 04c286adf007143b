package chart

import (
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config/textfile"
	"barnabas/integration/internal/released"
	"barnabas/integration/lane"
	"barnabas/integration/pki"
)

// firstChart returns the folder of the chart in the first release that has one.
func firstChart(t *testing.T) string {
	lane.Helm(t)
	all, err := released.List(root, t.TempDir())
	require.NoError(t, err)
	i := slices.IndexFunc(all, func(r released.Release) bool { return r.Version == "1.4.0" })
	require.NotEqual(t, -1, i)
	require.NoError(t, all[i].Extract())
	return all[i].Source + "/packaging/helm/barnabas"
}

// reusingValues returns this chart as --reuse-values renders it: with the former chart's defaults.
func reusingValues(t *testing.T, former string) string {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(chart)))
	require.NoError(t, os.WriteFile(dir+"/values.yaml", []byte(read(t, former+"/values.yaml")), 0o644))
	return dir
}

func TestAnInstallOfTheFirstChartUpgradesWithItsValues(t *testing.T) {
	former := firstChart(t)
	reusing := reusingValues(t, former)
	const tag = "image: {tag: 1.4.0}"
	for name, values := range firstInstalls {
		t.Run(name, func(t *testing.T) {
			values = append([]string{withImage, tag}, values...)
			installed, err := apply(t, nil, former, values...)
			require.NoError(t, err)
			for _, next := range []string{chart, reusing} {
				upgraded, err := apply(t, installed, next, values...)
				require.NoError(t, err)
				requireSameCluster(t, installed, upgraded)
			}
		})
	}
	t.Run("alias", func(t *testing.T) {
		installed, err := apply(t, nil, parent(t, former, "alias: events"), under("events"), "events: {"+tag+"}")
		require.NoError(t, err)
		shop := parent(t, chart, "alias: events")
		upgraded, err := apply(t, installed, shop, under("events"), "events: {"+tag+"}")
		require.NoError(t, err)
		requireSameCluster(t, installed, upgraded)
		_, err = apply(t, installed, shop, under("events", "nameOverride: events"))
		assert.ErrorContains(t, err, "nameOverride: an upgrade cannot change this")
	})
	t.Run("changes", func(t *testing.T) {
		installed, err := apply(t, nil, former, withImage)
		require.NoError(t, err)
		for _, next := range []string{chart, reusing} {
			_, err = apply(t, installed, next, withImage, "zookeeper: {apache: {enabled: true}}")
			assert.ErrorContains(t, err, `zookeeper.apache.enabled: an upgrade cannot change this from "false" to "true"`)
			_, err = apply(t, installed, next, withImage, "brokers: {logDirectory: data}")
			assert.ErrorContains(t, err, `brokers.logDirectory: an upgrade cannot change this from "logs" to "data"`)
			_, err = apply(t, installed, next, withImage, "{stableAddresses: {enabled: true}, serviceAccount: {create: true}, brokers: {racks: none}}")
			assert.NoError(t, err)
		}
	})
}

// requireSameCluster allows only a new config for the reload of certificates, and the kind of the
// claim templates, which the API server fills in anyway.
func requireSameCluster(t *testing.T, installed, upgraded objects) {
	for name, before := range installed {
		require.Contains(t, upgraded, name)
		after := upgraded[name]
		if before.at("kind").text() == "PrometheusRule" {
			continue // the shared alerts may grow
		}
		if claim, ok := after.at("spec", "volumeClaimTemplates", 0).value.(map[string]any); ok {
			delete(claim, "apiVersion")
			delete(claim, "kind")
		}
		if server := before.at("data", "server.properties").text(); server != "" {
			want, err := textfile.ParseProperties(server)
			require.NoError(t, err)
			got, err := textfile.ParseProperties(after.at("data", "server.properties").text())
			require.NoError(t, err)
			if want["ssl.keystore.type"] != "" {
				want["barnabas.ssl.reload.interval.ms"] = "10000"
				brokers := "StatefulSet/" + before.at("metadata", "name").text()
				annotations := func(o objects) map[string]any {
					return o[brokers].at("spec", "template", "metadata", "annotations").value.(map[string]any)
				}
				maps.Copy(annotations(upgraded), annotations(installed))
			}
			assert.Equal(t, want, got)
			after.at("data").value.(map[string]any)["server.properties"] = server
		}
	}
	for name, before := range installed {
		if before.at("kind").text() != "PrometheusRule" {
			assert.Equal(t, before.at("spec"), upgraded[name].at("spec"), name)
			assert.Equal(t, before.at("data"), upgraded[name].at("data"), name)
		}
	}
}

func TestTheChartRunsTheImageOfTheLastRelease(t *testing.T) {
	lane.Helm(t)
	release, err := released.Last(root, t.TempDir())
	require.NoError(t, err)
	require.NoError(t, release.Build())
	m := oneBroker(t, "{tls: {existingSecret: my-tls}, stableAddresses: {enabled: true}, brokers: {racks: [east]}}")
	root := pki.Root(t, "root")
	m.writeSecret(t, "my-tls", tlsSecret(t, root.Issue(t, "barnabas", pki.Loopback), root))
	broker := m.pod(t, "barnabas", 0, release.Binary).start(t).awaitBroker(t)
	assert.Contains(t, broker.run(t, "", "broker", "list", "--bootstrap-server", m.address(t, "barnabas-0", "9093")), "east")
}
