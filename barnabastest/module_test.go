package barnabastest_test

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

type goMod struct {
	Require          []struct{ Path, Version string }
	Replace, Exclude []any
}

func readGoMod(t *testing.T) (module goMod) {
	out, err := exec.Command("go", "mod", "edit", "-json").Output()
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(out, &module))
	return module
}

// go install URL@version refuses a module with these directives.
func TestGoModReplacesAndExcludesNothing(t *testing.T) {
	module := readGoMod(t)
	assert.Empty(t, module.Replace)
	assert.Empty(t, module.Exclude)
}

// Every requirement of this module raises that of its users, even if only a test imports it. So the
// tests here use only the last release of Shopify/sarama, and others are in integration/clients.
func TestUsersKeepTheirVersionOfOtherKafkaClients(t *testing.T) {
	clients := map[string]string{}
	for _, required := range readGoMod(t).Require {
		if strings.Contains(required.Path, "sarama") || strings.Contains(required.Path, "kafka") {
			clients[required.Path] = required.Version
		}
	}
	assert.Equal(t, map[string]string{"github.com/Shopify/sarama": "v1.38.1"}, clients)
}
