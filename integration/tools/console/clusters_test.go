package console

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

func TestSwitchBetweenBarnabasAndApacheKafka(t *testing.T) {
	kafka, _ := sharedKafka(t)
	own := sharedCluster(t)
	_, ownAdmin := connect(t, own)
	_, kafkaAdmin := connect(t, kafka)
	_, err := ownAdmin.CreateTopic(t.Context(), 1, 3, nil, "in-both-clusters")
	require.NoError(t, err)
	_, err = kafkaAdmin.CreateTopics(t.Context(), 1, 1, nil, "in-both-clusters", "only-in-kafka")
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "clusters.yaml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `clusters:
  - {name: production, bootstrap-server: %q, zookeeper: %q}
  - {name: stopped, bootstrap-server: "127.0.0.1:%d", zookeeper: "127.0.0.1:%[3]d"}
  - {name: apache, bootstrap-server: %[4]q, zookeeper: %[5]q}
`, own.Bootstrap(), own.ZooKeeper, lane.Port(t), kafka.Bootstrap(), kafka.ZooKeeper), 0o600))
	p := startConsoleWith(t, "--clusters-file", file)

	b := newTab(t)
	b.open(p.URL + "/topics")
	b.waitText("main table", "in-both-clusters")
	assert.NotContains(t, b.text("main table"), "only-in-kafka")
	b.click(byTestID("switcher"))
	b.clickAndAwaitPage(byTestID("switch-apache"))
	assert.Equal(t, p.URL+"/c/apache/topics", eval[string](b, "location.href"))
	assert.Equal(t, "apache", b.text(byTestID("cluster")))
	b.waitText("main table", "only-in-kafka")
	b.waitFor(`document.body.dataset.live === "ready"`)

	b.clickAndAwaitPage(byTestID("topic-in-both-clusters"))
	b.clickAndAwaitPage(byTestID("delete-topic"))
	b.clickAndAwaitPage(byTestID("preview-button"))
	assert.Contains(t, b.text("main"), "apache", "the confirmation names its cluster")
	b.fill(byTestID("typed"), "in-both-clusters")
	b.clickAndAwaitPage(byTestID("do"))
	assert.Equal(t, "apache", b.text(byTestID("cluster")))
	topics := func(context string) string {
		out, _ := exec.Command(cluster.Binary(t), "topic", "list", "--clusters-file", file, "--context", context).CombinedOutput()
		return string(out)
	}
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		list := topics("apache")
		assert.Contains(t, list, "only-in-kafka")
		assert.NotContains(t, list, "in-both-clusters")
	}, patience, 5*pollInterval)
	assert.Contains(t, topics("production"), "in-both-clusters")

	b.clickAndAwaitPage(byTestID("nav-ZooKeeper"))
	b.waitText(byTestID("controller-epoch"), "1")
	b.clickAndAwaitPage(byTestID("all-clusters"))
	b.waitText(byTestID("cluster-apache"), " healthy")
	b.waitText(byTestID("cluster-stopped"), "✕ unreachable")
	b.click(byTestID("switcher"))
	b.screenshot("clusters")
}
