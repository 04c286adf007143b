package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"
)

// integration/shipping/host runs the file on Docker. These are the rules that it has shown to matter.
func TestTheComposeFileBuildsOnceAndPublishesOnLoopback(t *testing.T) {
	text, err := os.ReadFile("../docker-compose.yml")
	require.NoError(t, err)
	var file struct {
		Services map[string]struct {
			Image, Build string
			PullPolicy   string `yaml:"pull_policy"`
			Ports        []string
		}
	}
	require.NoError(t, yaml.Unmarshal(text, &file))
	var builders []string
	for name, service := range file.Services {
		if service.Build != "" {
			builders = append(builders, name)
		}
		if service.Image == "barnabas" {
			assert.Equal(t, "never", service.PullPolicy, "%s: an image of that name in a registry is not this one", name)
			assert.NotEmpty(t, service.Ports, name)
		}
		for _, port := range service.Ports {
			assert.Regexp(t, `^127\.0\.0\.1:\d+:\d+$`, port, "%s has no authentication", name)
		}
	}
	assert.Len(t, builders, 1, "builds of one tag at the same time fail on the containerd image store")
}
