package containers

import (
	"context"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/integration/s3"
)

// besideBackup are the services that the manual's example expects in its file.
const besideBackup = `  zookeeper:
    image: barnabas
    environment: {ZOOKEEPER_CLIENT_PORT: 2181}
  broker1:
    image: barnabas
    environment: {KAFKA_ZOOKEEPER_CONNECT: "zookeeper:2181", KAFKA_LISTENERS: "PLAINTEXT://broker1:29092", KAFKA_CREATE_TOPICS: "orders:1:1"}
`

// testBackupExample starts the compose example of docs/backup.md with that page's store config, to which
// it adds only the store's address.
func (e *engine) testBackupExample(t *testing.T) {
	page, err := os.ReadFile("../../../docs/backup.md")
	require.NoError(t, err)
	block := func(language string) string {
		found := regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindSubmatch(page)
		require.NotNil(t, found, language)
		return string(found[1])
	}
	dir := t.TempDir()
	write := func(name, text string) { require.NoError(t, os.WriteFile(dir+"/"+name, []byte(text), 0o644)) }
	write("compose.yml", block("yaml")+besideBackup)
	e.run(t, "docker-compose", "-p", "backup", "-f", dir+"/compose.yml", "up", "-d", "zookeeper", "broker1")
	store := s3.Start(t)
	require.NoError(t, store.Client.MakeBucket(lane.Patience(t), "backups", minio.MakeBucketOptions{}))
	write("store.properties", block("properties")+"storage.s3.path.style.access.enabled=true\nstorage.s3.endpoint.url="+e.relay(t, store.URL))
	write("s3-keys.properties", "aws.access.key.id="+s3.AccessKey+"\naws.secret.access.key="+s3.SecretKey)
	e.await(t, "orders", "docker", "exec", "backup_broker1_1", "/barnabas", "topic", "list", "--bootstrap-server", "broker1:29092")
	e.composeUp(t, "backup", dir+"/compose.yml", "backup")
	const container = "backup_backup_1"
	e.await(t, "The backup is healthy", "docker", "exec", container, "/barnabas", "backup", "status", "s3://backups/east",
		"--store-config", "/etc/barnabas/store.properties")

	address := strings.TrimSpace(e.run(t, "docker", "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", container))
	dial := func(_ context.Context, network, address string) (net.Conn, error) { return e.Dial(network, address) }
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	resp, err := client.Get("http://" + address + ":9405/metrics")
	require.NoError(t, err)
	assert.NoError(t, resp.Body.Close())
	assert.Equal(t, http.StatusOK, resp.StatusCode)

	e.run(t, "docker-compose", "-p", "backup", "-f", dir+"/compose.yml", "stop", "backup")
	assert.Equal(t, "0\n", e.run(t, "docker", "inspect", "-f", "{{.State.ExitCode}}", container))
}

// relay returns a URL at which containers reach a server on this machine's loopback.
func (e *engine) relay(t *testing.T, server string) string {
	target, err := url.Parse(server)
	require.NoError(t, err)
	host, _, _ := strings.Cut(strings.Fields(e.run(t, "ip", "-4", "-brief", "address", "show", "docker0"))[2], "/")
	listener, err := inNetwork(e, func() (net.Listener, error) { return net.Listen("tcp", host+":0") })
	require.NoError(t, err)
	proxy := &http.Server{Handler: httputil.NewSingleHostReverseProxy(target)}
	go proxy.Serve(listener)
	t.Cleanup(func() { _ = proxy.Close() })
	return "http://" + listener.Addr().String()
}
