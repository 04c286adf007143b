package clients

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/tooltest"
)

func TestAnEmptyGroupIsNotThatOfTheFile(t *testing.T) {
	_, err := newConsoleSource(cli.Command{}, tooltest.Parsed(t, consoleConsumerOptions, "--topic", "t", "--group", "", "--consumer.config", tooltest.TempFile(t, "group.id=billing")), -1)
	assert.ErrorContains(t, err, "Detected group ids: '', 'billing'")
}

func TestNoRecordOfAPartitionThatWasGivenUpIsPrinted(t *testing.T) {
	source := &consoleSource{polled: newPolledRecords(), commits: newPositionCommits(nil, 0)}
	source.commits.begin(topicPartition{"t", 0}, kgo.EpochOffset{}, 0)
	var printed []int64
	deliver := func(partition int32, offset int64) {
		assert.NoError(t, source.deliver(&kgo.Record{Topic: "t", Partition: partition, Offset: offset}, func(r *kgo.Record) error {
			printed = append(printed, r.Offset)
			return nil
		}))
	}
	deliver(0, 0)
	source.polled.giveUp(map[string][]int32{"t": {0}})
	deliver(0, 1)
	deliver(1, 50)
	assert.Equal(t, []int64{0, 50}, printed)
	assert.EqualValues(t, 1, source.commits.uncommitted()["t"][0].Offset)

	source.polled.renew() // the member has the partition again
	deliver(0, 1)
	assert.Equal(t, []int64{0, 50, 1}, printed)
}
