package apis

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/config"
)

func parse(t *testing.T, name string) config.ProtocolVersion {
	v, err := config.ParseProtocolVersion(name)
	require.NoError(t, err)
	return v
}

// franz-go's tables of Kafka's releases are independent of this package's.
func TestEachReleaseSupportsItsOwnProtocolAndNoLaterRequestVersion(t *testing.T) {
	sameAs := map[string]string{"2.3": "", "2.5": "2.4", "3.3": "3.2", "3.6": "3.5", "3.8": "3.7"}
	releases := []string{"2.3", "2.4", "2.5", "2.6", "2.7", "2.8", "3.0", "3.1", "3.2", "3.3", "3.4", "3.5", "3.6", "3.7", "3.8", "3.9"}
	for i, release := range releases {
		apis := MaxVersions{}
		kversion.FromString(release).EachMaxKeyVersion(func(key, version int16) { apis[kmsg.Key(key)] = version })
		want, same := sameAs[release]
		if !same {
			want = release
		}
		assert.Equal(t, want, apis.Release())
		assert.False(t, apis.KRaft())
		for k, protocol := range releases[1:] {
			_, addsNothing := sameAs[protocol]
			supported := k+1 <= i || k == i && addsNothing
			assert.Equal(t, supported, apis.Check(1, parse(t, protocol)) == nil, "Kafka %s, protocol %s", release, protocol)
		}
	}
	for _, n := range needs {
		parse(t, n.since)
	}
}

func TestShortDropsOnlyTheLastStepOfARelease(t *testing.T) {
	for name, want := range map[string]string{"2.8-IV1": "2.8", "2.8-IV0": "2.8-IV0", "3.9": "3.9", "0.10.2-IV0": "0.10.2", "0.9.0": "0.9.0"} {
		assert.Equal(t, want, ShortIBP(parse(t, name)))
	}
}
