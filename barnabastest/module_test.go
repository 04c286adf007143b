package barnabastest_test

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Every requirement of this module raises that of its users, even if only a test imports it. So the
// clients that the brokers do not use are required in old versions, and upgraded by replacements.
func TestUsersKeepTheirVersionOfOtherKafkaClients(t *testing.T) {
	out, err := exec.Command("go", "mod", "edit", "-json").Output()
	require.NoError(t, err)
	var module struct {
		Require []struct{ Path, Version string }
	}
	require.NoError(t, json.Unmarshal(out, &module))
	clients := map[string]string{}
	for _, required := range module.Require {
		if strings.Contains(required.Path, "sarama") || strings.Contains(required.Path, "kafka") {
			clients[required.Path] = required.Version
		}
	}
	assert.Equal(t, map[string]string{
		"github.com/IBM/sarama":         "v1.40.0",
		"github.com/Shopify/sarama":     "v1.19.0",
		"github.com/segmentio/kafka-go": "v0.1.0",
	}, clients)
}
