package host

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// imageStore is where Docker keeps images. New installations and Docker Desktop use containerd's.
type imageStore struct {
	name       string
	containerd bool
	driver     string // as "docker info" names it
}

var (
	containerdStore = imageStore{name: "containerd", containerd: true, driver: "overlayfs"}
	classicStore    = imageStore{name: "overlay2", containerd: false, driver: "overlay2"}
)

const inClone = "cd /root/barnabas\n"

// newDockerHost boots a guest whose Docker has only the given base images of .ci/guest-images. The
// files of a clone that the build reads are in /root/barnabas.
func newDockerHost(t *testing.T, store imageStore, bases ...string) *guest {
	g := newGuest(t, withSystemd)
	here(t, "tar", "-cf", g.share("clone.tar"), "Dockerfile", "docker-compose.yml", ".dockerignore", "scripts/build-static.sh", "packaging/image")
	for _, base := range bases {
		g.put(t, g.built+"/images/"+base+".tar")
	}
	g.bootWithPrograms(t)
	g.showOnFailure(t, `docker ps -a; for c in $(docker ps -a --format '{{.Names}}'); do echo "== $c"; docker logs --tail 25 $c 2>&1; done
		journalctl -u docker -n 15 -o cat`)
	out := g.run(t, fmt.Sprintf(`
		mkdir -p /etc/docker /root/barnabas
		echo '{"features": {"containerd-snapshotter": %t}}' >/etc/docker/daemon.json
		systemctl -q enable --now docker
		for base in %s; do docker load -q -i /share/$base.tar >&2; done
		tar -C /root/barnabas -xf /share/clone.tar
		cp /opt/barnabas /root/barnabas/prebuilt
		docker info -f '{{.Driver}} on Docker {{.ServerVersion}}'
		docker compose version`, store.containerd, strings.Join(bases, " ")))
	require.Equal(t, store.driver, strings.Fields(out)[0])
	g.note(t, strings.Join(strings.Fields(out), " "))
	return g
}

func TestCompatibleImage(t *testing.T) {
	g := newDockerHost(t, classicStore, "golang", "debian")
	g.put(t, "integration/shipping/containers/testdata/cp-kafka.yml")
	const compose = "docker compose -p cp -f /share/cp-kafka.yml "
	g.run(t, inClone+"docker build -t barnabas:compatible --target compatible .")
	g.note(t, "built")

	g.run(t, compose+"up -d --wait")
	assert.Regexp(t, `Uid:\s+1000\s`, g.run(t, "docker exec cp-kafka-1 cat /proc/1/status"), "the broker has left root")
	g.run(t, "echo hello | docker exec -i cp-kafka-1 kafka-console-producer --bootstrap-server kafka:29092 --topic greetings")

	// The file names no volume: the records must be in those that the image declares.
	g.run(t, compose+"up -d --wait --force-recreate")
	assert.Equal(t, "hello\n", g.run(t, "docker exec cp-kafka-1 /opt/kafka/bin/kafka-console-consumer.sh --bootstrap-server kafka:29092 "+
		"--topic greetings --group g --from-beginning --max-messages 1 --timeout-ms 120000"))

	g.run(t, compose+"stop")
	assert.Equal(t, "0\n0\n", g.run(t, "docker inspect -f '{{.State.ExitCode}}' cp-kafka-1 cp-zookeeper-1"))
}
