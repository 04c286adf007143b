package consumergroup

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAGroupsOwnSessionTimeoutEndsItsSessions(t *testing.T) {
	cfg := &Config{SessionTimeoutMs: 45_000, Timeouts: func(group string) (int32, int32) { return map[string]int32{"short": 700, "long": 60_000}[group], 100 }}
	for group, want := range map[string]int64{"short": 1700, "long": 61_000} {
		g := New(group, cfg)
		g.extendSession(&member{revokeEndMs: never}, 1000)
		atMs, _ := g.Next()
		assert.Equal(t, want, atMs)
	}
}
