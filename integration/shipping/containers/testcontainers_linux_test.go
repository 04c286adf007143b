package containers

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

func (e *engine) testPythonModule(t *testing.T) {
	python := filepath.Join(os.Getenv("BARNABAS_PYTHON"), "bin", "python")
	lane.Need(t, exec.Command(python, "-c", "import testcontainers, kafka").Run() == nil, "testcontainers and kafka-python in BARNABAS_PYTHON")
	e.run(t, "docker", "tag", "barnabas:compatible", "barnabas:7.9.0")
	assert.Equal(t, 2, strings.Count(e.run(t, python, "testdata/round_trip.py"), "received hello"))
}

func (e *engine) testJavaModule(t *testing.T) {
	source, err := filepath.Abs("testdata/Modules.java")
	require.NoError(t, err)
	// In the daemon's mount namespace, the module cannot fall back on the machine's Docker.
	out := e.run(t, "--mount", lane.Java(t), "-XX:TieredStopAtLevel=1", "-Dapi.version=1.41", "-Duser.home="+e.dir,
		"-cp", lane.KafkaJars(t, "testcontainers-2.0.5")+"/*", source)
	assert.Regexp(t, `(?s)received apache.*received confluent.*received older`, out)
}

// testGoModule takes the variables, the start script and the wait condition from the module's
// source, because compiling its Docker client takes longer than this suite. It also restarts the
// container.
func (e *engine) testGoModule(t *testing.T) {
	const module, name = "github.com/testcontainers/testcontainers-go/modules/kafka@v0.45.0", "go-module"
	cache, err := exec.Command("go", "env", "GOMODCACHE").Output()
	require.NoError(t, err)
	source, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(cache)), module, "kafka.go"))
	lane.Need(t, err == nil, "go mod download "+module)
	find := func(pattern string) [][]string {
		found := regexp.MustCompile(pattern).FindAllStringSubmatch(string(source), -1)
		require.NotEmpty(t, found, pattern)
		return found
	}
	create := []string{"docker", "create", "--name", name, "--hostname", name, "--entrypoint", "bash",
		"-e", "CLUSTER_ID=given", "-e", "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094"}
	for _, v := range find(`"(KAFKA_\w+)": +(?:"(.*)"|.*MaxInt.*),`) {
		create = append(create, "-e", v[1]+"="+cmp.Or(v[2], strconv.Itoa(math.MaxInt)))
	}
	script := fmt.Sprintf(find("starterScriptContent = `([^`]*)`")[0][1], "PLAINTEXT://localhost:9093", name)
	ready := regexp.MustCompile(find(`ForLog\("(.*?)"\)`)[0][1])
	e.run(t, append(create, "barnabas:compatible", "-c", script)...)
	t.Cleanup(func() { _, _ = e.try("docker", "rm", "-fv", name) })

	for i, end := range []string{"stop", "kill", "kill"} {
		e.run(t, "docker", "start", name)
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			logs, _ := e.try("docker", "logs", name)
			assert.Len(t, ready.FindAllString(logs, -1), i+1, logs)
		}, patience, 500*time.Millisecond)
		assert.Equal(t, "012"[:i+1]+" new "+strconv.Itoa(i), e.shell(t, name, `barnabas container probe
			echo hello | kafka-console-producer --bootstrap-server localhost:9093 --topic t >/dev/null 2>&1
			barnabas consume t -f %o; barnabas consume t --group g -f ' new %o'`))
		assert.Contains(t, e.shell(t, name, "cat /var/lib/kafka/data/meta.properties"), "cluster.id=given")
		e.run(t, "docker", end, name)
	}
	assert.Contains(t, e.run(t, "docker", "logs", name), "Barnabas has no KRaft")
}
