package tools

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAnEmptyGroupIsNotThatOfTheFile(t *testing.T) {
	_, err := consumerClient(face{}, parsed(t, consoleConsumerOptions, "--topic", "t", "--group", "", "--consumer.config", file(t, "group.id=billing")))
	assert.ErrorContains(t, err, "Detected group ids: '', 'billing'")
}
