package fetcher

import (
	"errors"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
)

func TestFailedFetchesAreLoggedOncePerCause(t *testing.T) {
	log, lines := test.NewNullLogger()
	l := &loop{log: logrus.NewEntry(log)}
	fail := func(causes ...string) {
		var bad []partitionError
		for i, cause := range causes {
			bad = append(bad, partitionError{topicref.TopicPartition{Topic: "t", Partition: int32(i)}, errors.New(cause)})
		}
		l.logErrors(bad)
	}
	fail("fenced", "not the leader", "fenced")
	require.Len(t, lines.Entries, 2)
	assert.Equal(t, 2, lines.Entries[0].Data["partitions"])

	for range 3 {
		fail("connection refused", "connection refused")
	}
	assert.Len(t, lines.Entries, 3)

	fail()
	fail("connection refused")
	assert.Len(t, lines.Entries, 4, "a failure after a success is a new event")
}
