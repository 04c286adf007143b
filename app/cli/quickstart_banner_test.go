package cli

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// quickstartOfTwo has started two brokers on the default data directory.
func quickstartOfTwo(port, zooKeeperPort int) quickstart {
	return quickstart{
		data: "barnabas-data", brokers: 2, layout: newLayout(port, zooKeeperPort, 0).resize(2, nil),
		addrs: map[int]string{1: loopback(port), 2: loopback(port + 1)}, zkAddr: loopback(zooKeeperPort),
	}
}

func TestTheBannerSaysWhyMoreBrokersRun(t *testing.T) {
	q := quickstartOfTwo(9092, 2181)
	assert.NotContains(t, q.banner(""), "despite")
	q.unasked = []int{2}
	assert.Regexp(t, "2 brokers run despite --brokers 1, because these have data: 2.\n.* broker drain --wait 2'.* delete barnabas-data/broker-2", q.banner(""))
}

func TestHintsOnOtherPortsNameTheirCluster(t *testing.T) {
	usual := quickstartOfTwo(9092, 2181)
	assert.NotContains(t, usual.banner(""), "export")
	assert.Contains(t, usual.banner(""), "quickstart crash-broker 1\n")
	assert.Equal(t, programInHints()+" doctor", usual.nativeHint("doctor"))

	other := quickstartOfTwo(7000, 7100)
	data, err := filepath.Abs("barnabas-data")
	require.NoError(t, err)
	assert.Contains(t, other.banner(""), "\n  export BARNABAS_BOOTSTRAP=127.0.0.1:7000,127.0.0.1:7001 BARNABAS_ZOOKEEPER=127.0.0.1:7100\n")
	assert.Contains(t, other.banner(""), "quickstart crash-broker 1 --data "+shellWord(data)+"\n")
	assert.Equal(t, "BARNABAS_BOOTSTRAP=127.0.0.1:7000,127.0.0.1:7001 "+programInHints()+" doctor", other.nativeHint("doctor"))
}
