package extension

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestARecopyTravelsWithItsLog(t *testing.T) {
	var log kmsg.DescribeLogDirsResponseDirTopicPartition
	assert.Nil(t, RecopyOf(&log))
	sent := Recopy{State: RecopyCopying, Bytes: 5, Reason: "why", Detail: "what"}
	SetRecopy(&log, sent)
	assert.Equal(t, &sent, RecopyOf(&log))
	for _, invalid := range []string{"", "{}", `{"state":"copying","bytes":-1}`} {
		log.UnknownTags.Set(recopyTag, []byte(invalid))
		assert.Nil(t, RecopyOf(&log), invalid)
	}
}
