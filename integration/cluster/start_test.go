package cluster

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func scriptedBroker(t *testing.T, script string) *Broker {
	b := Prepare(t, "", 1, nil, func(int) map[string]string { return nil }).Brokers[0]
	b.Become(func(testing.TB, string) *exec.Cmd { return exec.Command("sh", "-c", script) })
	return b
}

func TestStartWaitsForTheLineOfThisProcess(t *testing.T) {
	// The line comes late, and in two parts.
	b := scriptedBroker(t, `printf '[KafkaServer id=1] '; sleep 0.2; echo started; exec sleep 600`)
	for starts := 1; starts <= 2; starts++ {
		b.Start(t)
		assert.Equal(t, starts, strings.Count(b.LogTail(1000), "started"))
		b.Kill(t)
	}
}

func TestStartReturnsIfTheProcessEnds(t *testing.T) {
	b := scriptedBroker(t, "exit 3")
	b.Start(t)
	assert.False(t, b.Running())
	assert.Equal(t, 3, b.ExitCode(t, time.Minute))
}
