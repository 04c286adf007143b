package mirror

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/topiccopy"
)

func TestHowAConfigFollowsTheSource(t *testing.T) {
	retention, segments, tiering := topiccopy.Of("retention.ms"), topiccopy.Of("segment.ms"), topiccopy.Of("remote.storage.enable")
	for name, c := range map[string]struct {
		facts configFacts
		want  configAction
	}{
		"an override":                     {configFacts{rule: segments, sourceOverride: true}, setOverride},
		"a changed override":              {configFacts{rule: segments, sourceOverride: true, isSetHere: true}, setOverride},
		"an override equal to a default":  {configFacts{rule: segments, sourceOverride: true, isDefaultHere: true}, setOverride},
		"a default that loses no record":  {configFacts{rule: segments, isSetHere: true}, removeOverride},
		"another default retention":       {configFacts{rule: retention, defaultMatters: true}, setOverride},
		"the same default retention":      {configFacts{rule: retention, defaultMatters: true, isDefaultHere: true}, removeOverride},
		"each cluster's own":              {configFacts{rule: topiccopy.Of("min.insync.replicas"), sourceOverride: true}, leaveOverride},
		"tiering, with tiered storage":    {configFacts{rule: tiering, sourceOverride: true, tiering: true}, setOverride},
		"tiering, without it":             {configFacts{rule: tiering, sourceOverride: true}, leaveOverride},
		"tiering is never turned off":     {configFacts{rule: tiering, tiering: true, isSetHere: true}, leaveOverride},
		"a failback, of our default":      {configFacts{rule: retention, sourceOverride: true, failback: true, isDefaultHere: true}, leaveOverride},
		"a failback, of another value":    {configFacts{rule: retention, sourceOverride: true, failback: true}, setOverride},
		"a failback, against an override": {configFacts{rule: retention, sourceOverride: true, failback: true, isDefaultHere: true, isSetHere: true}, setOverride},
	} {
		assert.Equal(t, c.want, decideConfig(c.facts), name)
	}
}
