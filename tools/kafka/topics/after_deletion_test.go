package topics

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/kafka/cli"
)

// refusingService refuses to create a topic until a time.
type refusingService struct {
	topicService
	message string
	until   time.Time
}

func (s refusingService) create(topicArgs) error {
	if time.Now().Before(s.until) {
		return &cli.ResponseError{Code: kerr.TopicAlreadyExists, Message: s.message}
	}
	return nil
}

func TestCreationWaitsAtMostTwoSecondsForADeletion(t *testing.T) {
	const marked, exists = "Topic 't' is marked for deletion.", "Topic 't' already exists."
	for _, c := range []struct {
		message            string
		lasts, takes       time.Duration
		ifNotExists, fails bool
		prints             string
	}{
		{message: marked, lasts: time.Second, takes: time.Second, prints: "Created topic t."},
		{message: marked, lasts: time.Second, takes: time.Second, ifNotExists: true, prints: "Created topic t."},
		{message: marked, lasts: time.Hour, takes: 2 * time.Second, fails: true},
		{message: marked, lasts: time.Hour, takes: 2 * time.Second, ifNotExists: true, prints: "was not created"},
		{message: exists, lasts: time.Second, fails: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out bytes.Buffer
			began := time.Now()
			err := createTopic(cli.Command{Stdout: &out, Stderr: &out}, refusingService{message: c.message, until: began.Add(c.lasts)},
				topicArgs{topic: "t", ifNotExists: c.ifNotExists})
			assert.Equal(t, c.fails, err != nil, "%+v", c)
			assert.Equal(t, c.takes, time.Since(began), "%+v", c)
			assert.Contains(t, out.String(), c.prints)
		})
	}
}
