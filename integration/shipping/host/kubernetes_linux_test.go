package host

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/internal/released"
	"barnabas/integration/lane"
)

// kubernetes is a guest that is a whole Kubernetes.
type kubernetes struct {
	*guest
	checked ledger // as it was after the previous operation
}

// operation is a script of testdata/kubernetes that runs under the load.
type operation struct {
	name    string
	planned bool  // no ISR may fall below min.insync.replicas
	stops   []int // these brokers must be seen to leave an ISR
}

var operations = []operation{
	{name: "upgrade", planned: true, stops: []int{0, 1, 2}},
	{name: "reassignment", planned: true},
	{name: "election", planned: true},
	{name: "killed-pod"},
	{name: "lost-volume", stops: []int{2}},
	{name: "no-zookeeper"},
	{name: "scale-up", planned: true},
	{name: "scale-down", planned: true},
	{name: "undrain", planned: true},
	{name: "eviction", planned: true, stops: []int{0}},
	{name: "on-delete", planned: true, stops: []int{0, 1, 2}},
}

// TestKubernetes operates the Helm chart as docs/kubernetes.md says. Each of its four installs can
// run without the others.
func TestKubernetes(t *testing.T) {
	built := os.Getenv("BARNABAS_GUEST")
	_, err := os.Stat(built + "/kubernetes/built-by")
	lane.Need(t, built != "" && err == nil, "the Kubernetes that .ci/host installs with micromamba, in BARNABAS_GUEST")
	k := bootKubernetes(t, buildLastRelease(t), buildBarnabas(t, "amd64"))
	k.step(t, "node")

	t.Run("default", func(t *testing.T) {
		defer k.step(t, "uninstall")
		k.step(t, "install")
		k.step(t, "load")
		k.awaitDelivery(t)
		for _, o := range operations {
			if !t.Run(o.name, func(t *testing.T) { k.operate(t, o) }) {
				return
			}
		}
		k.requireAllRecords(t)
		k.step(t, "uninstall")
		k.step(t, "reinstall")
		k.requireAllRecords(t)
	})
	t.Run("production", func(t *testing.T) {
		defer k.step(t, "uninstall")
		k.runProduction(t)
	})
	t.Run("apache", func(t *testing.T) {
		defer k.step(t, "uninstall")
		k.step(t, "apache")
	})
	t.Run("secured", func(t *testing.T) {
		k.step(t, "secured")
		t.Run("outside", func(t *testing.T) { k.step(t, "outside") })
		t.Run("znodes", func(t *testing.T) { k.step(t, "znodes") })
	})
}

// buildLastRelease builds the last release's binary as its Dockerfile does.
func buildLastRelease(t *testing.T) released.Release {
	last, err := released.Last("../../..", t.TempDir())
	require.NoError(t, err)
	require.NoError(t, last.Extract())
	_, err = released.Output(last.Source, "sh", "scripts/build-static.sh", last.Binary)
	require.NoError(t, err)
	return last
}

// bootKubernetes boots a guest with Kubernetes' programs and the images on /ext4, which is faster to
// read than /share. It has no systemd, which would react to each mount of each pod.
func bootKubernetes(t *testing.T, former released.Release, binary string) *kubernetes {
	g := newGuest(t, withoutSystemd)
	g.memory = 8192 // for the pods' requests; they use far less
	disk := t.TempDir()
	here(t, "cp", "-r", g.built+"/kubernetes/bin", g.built+"/kubernetes/pki", g.built+"/images/zookeeper.tar", disk)
	here(t, "cp", binary, disk+"/bin/barnabas")
	here(t, "env", "GOARCH=amd64", "go", "build", "-ldflags=-s -w", "-o", disk+"/bin/client", "./integration/shipping/host/client")

	images := disk + "/images"
	require.NoError(t, os.Mkdir(images, 0o755))
	writeMinimalImage(t, images, "barnabas:former", former.Source, former.Binary)
	writeMinimalImage(t, images, "barnabas:current", "../../..", binary)
	writeImage(t, images, "client:1", imageConfig{Entrypoint: []string{"/client"}},
		entry{name: "client", mode: 0o755, content: readFile(t, disk+"/bin/client")})
	writeImage(t, images, "pause:1", imageConfig{User: "65535:65535", Entrypoint: []string{"/busybox", "sleep", "inf"}},
		entry{name: "busybox", mode: 0o755, content: readFile(t, g.built+"/root/usr/bin/busybox")})
	here(t, "mke2fs", "-q", "-F", "-t", "ext4", "-E", "lazy_itable_init=0", "-d", disk, g.dir+"/ext4.img")

	here(t, "cp", "-r", "packaging/helm/barnabas", g.share("chart"))
	here(t, "cp", "-r", former.Source+"/packaging/helm/barnabas", g.share("former-chart"))
	g.boot(t)
	return &kubernetes{guest: g}
}

func kubernetesScript(t *testing.T, name string) string {
	return string(readFile(t, "testdata/kubernetes/common.sh")) + string(readFile(t, "testdata/kubernetes/"+name+".sh"))
}

// step returns the standard output of a script of testdata/kubernetes that must succeed.
func (k *kubernetes) step(t *testing.T, name string) string {
	t.Helper()
	r := k.try(t, kubernetesScript(t, name))
	if r.code != 0 {
		state := k.try(t, kubernetesScript(t, "state"))
		t.Fatalf("%s.sh ended with %d:\n%s\n%s\n%s%s", name, r.code, lastLines(r.stdout, 40), lastLines(r.stderr, 40), state.stdout, state.stderr)
	}
	k.note(t, name)
	return r.stdout
}

func (k *kubernetes) ledger(t *testing.T) ledger { return parseLedger(t, k.read("ledger")) }

func (k *kubernetes) operate(t *testing.T, o operation) {
	k.step(t, o.name)
	k.awaitDelivery(t)
	l := k.ledger(t)
	before := k.checked
	k.checked = l
	changes := l.isrs[len(before.isrs):]
	waits := l.waits[len(before.waits):]
	t.Logf("%d records were acknowledged, the slowest after %v", len(waits), slices.Max(waits))
	assert.Empty(t, l.errors[len(before.errors):])
	if o.planned {
		assert.Empty(t, belowMinISR(changes))
	}
	assert.Subset(t, leftAnISR(changes), o.stops)
}

// awaitDelivery requires that each partition takes more records, and that the group reads all that
// were acknowledged until then.
func (k *kubernetes) awaitDelivery(t *testing.T) {
	t.Helper()
	const (
		more  = 12  // two for each partition
		grace = 600 // records, which the producer needs 150 seconds of the guest's time for
	)
	count := len(k.ledger(t).acked) + more
	var unread []int
	k.await(t, "the wait for the producer and the group", func() bool {
		l := k.ledger(t)
		if len(l.acked) < count {
			return false
		}
		unread = absent(l.acked[:count], l.read)
		return len(unread) == 0 || len(l.acked) > count+grace
	})
	require.Empty(t, unread, "the group has not read these acknowledged records")
}

// requireAllRecords reads the topic again, since a record may have been lost after the group read it.
func (k *kubernetes) requireAllRecords(t *testing.T) {
	stored := parseLedger(t, k.step(t, "read-all")).read
	l := k.ledger(t)
	require.Empty(t, absent(l.acked, stored), "these acknowledged records are lost")
	t.Logf("the topic has all %d acknowledged records", len(l.acked))
}
