package console

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCreateATopic(t *testing.T) {
	c := sharedCluster(t)
	b := newTab(t)
	b.open(startConsole(t, c).URL + "/topics")
	b.follow(id("create-topic"))
	b.fill(id("field-topic"), "created-in-browser")
	b.follow(id("preview-button"))
	assert.Contains(t, b.text(id("preview")), "created-in-browser")
	b.screenshot("create-topic-preview")
	b.follow(id("do"))
	_, admin := connect(t, c)
	require.Eventually(t, func() bool {
		topics, err := admin.ListTopics(t.Context())
		return err == nil && topics.Has("created-in-browser")
	}, patience, pollInterval)
	b.click(id("nav-Topics"))
	b.waitText("main table", "created-in-browser")
}
