package clients

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/tooltest"
)

func TestAnEmptyGroupIsNotThatOfTheFile(t *testing.T) {
	_, err := newConsoleSource(cli.Command{}, tooltest.Parsed(t, consoleConsumerOptions, "--topic", "t", "--group", "", "--consumer.config", tooltest.TempFile(t, "group.id=billing")), -1)
	assert.ErrorContains(t, err, "Detected group ids: '', 'billing'")
}
