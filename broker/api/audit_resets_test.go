package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRepeatedResetsOnOneConnectionAreAudited(t *testing.T) {
	const noEpoch = -1
	h := &commitHistory{audited: map[uint64]int{}, offsets: map[uint64]int64{}}
	commit := func(group string, offset int64, epoch int32) bool {
		return h.add(&kmsg.OffsetCommitRequest{Group: group, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: epoch}},
		}}})
	}
	assert.True(t, commit("consumer", 5, 2), "the first commit")
	assert.False(t, commit("consumer", 9, 2), "progress")
	assert.True(t, commit("consumer", 3, 2), "a rewind")

	for offset := range int64(maxForwardResets) {
		assert.True(t, commit("tool", offset, noEpoch))
		assert.False(t, commit("tool", offset, noEpoch), "nothing changes")
	}
	assert.False(t, commit("tool", 100, noEpoch), "so many are a consumer's")
	assert.True(t, commit("tool", 0, noEpoch), "a rewind")
}
