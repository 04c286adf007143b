package replicas

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestDirectoriesAreWrittenInTheOrderOfEachRelease(t *testing.T) {
	class := "org.apache.kafka.common.errors.KafkaStorageException"
	dirs := []brokerDirs{{1, []dirInfo{{"/a<b", nil, []dirReplicas{{"t-0", 5, 0, true}}}, {"/c", &class, []dirReplicas{}}}}}
	assert.Equal(t, `{"version":1,"brokers":[{"broker":1,"logDirs":[{"logDir":"/a<b","error":null,"partitions":[{"partition":"t-0","size":5,"offsetLag":0,"isFuture":true}]},{"logDir":"/c","error":"org.apache.kafka.common.errors.KafkaStorageException","partitions":[]}]}]}`, dirsJSON(dirs))
	t.Setenv("BARNABAS_COMPAT", "3.9")
	assert.Equal(t, `{"brokers":[{"broker":1,"logDirs":[{"partitions":[{"partition":"t-0","size":5,"offsetLag":0,"isFuture":true}],"error":null,"logDir":"/a<b"},{"partitions":[],"error":"org.apache.kafka.common.errors.KafkaStorageException","logDir":"/c"}]}],"version":1}`, dirsJSON(dirs))
	assert.Equal(t, `{"brokers":[],"version":1}`, dirsJSON(nil))
}
