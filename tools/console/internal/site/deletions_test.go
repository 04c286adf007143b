package site

import (
	"errors"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/console/internal/consoletest"
)

func TestADeletionThatWaitsIsShownWithItsBrokerAndRemedy(t *testing.T) {
	const remedy = "tart broker 4, or an empty broker with broker.id=4"
	fake := consoletest.NewFake()
	fake.State.Deletions = &extension.Deletions{Pending: []extension.PendingDeletion{{Topic: "staging", Down: []int32{4}}, {Topic: "under-way"}}}
	s := consoletest.Serve(t, fake, nil)
	for _, path := range []string{"/topics/deleted", "/doctor"} {
		page := s.Page(path)
		assert.Regexp(t, `(?s)staging.*broker 4, which is down.*`+remedy, page, path)
		assert.NotContains(t, page, "under-way", path)
	}
	topic := s.Get("/topic?name=staging")
	assert.Equal(t, http.StatusNotFound, topic.Code)
	assert.Contains(t, topic.Body, remedy)
}

func TestDeletionsThatTheControllerDoesNotListAreUnknown(t *testing.T) {
	fake := consoletest.NewFake()
	fake.State.DeletionsErr = errors.New("the controller does not list them")
	s := consoletest.Serve(t, fake, nil)
	assert.Contains(t, s.Page("/topics/deleted"), "It is not known whether deletions wait for a broker")
	assert.Contains(t, s.Page("/doctor"), "Not checked: topics that are marked for deletion")
}
