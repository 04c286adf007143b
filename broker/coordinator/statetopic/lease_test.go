package statetopic

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// fakeSessions is a session that the test expires.
type fakeSessions struct {
	sessionNumber int
	alive         bool
}

func (s *fakeSessions) Session() (int64, int) { return 7, s.sessionNumber }
func (s *fakeSessions) Alive(sessionNumber int) bool {
	return s.alive && sessionNumber == s.sessionNumber
}

func TestLeaseIsValidOnlyInTheSessionItBeganIn(t *testing.T) {
	s := &fakeSessions{sessionNumber: 1, alive: true}
	lease := newLeaderLease(s)
	require.False(t, lease.valid(3))
	lease.began(3)
	require.True(t, lease.valid(3))
	require.False(t, lease.valid(4))
	s.alive = false
	require.False(t, lease.valid(3), "another leader may have been elected")
	s.sessionNumber, s.alive = 2, true
	require.False(t, lease.valid(3), "the leadership may have ended with the previous session")
	lease.began(3)
	require.True(t, lease.valid(3), "the controller sent LeaderAndIsr again")
	lease.ended(3)
	require.False(t, lease.valid(3))
}
