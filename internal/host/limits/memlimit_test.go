package limits

import (
	"errors"
	"runtime/debug"
	"testing"

	cgroup "github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"

	"barnabas/internal/host/memory"
)

func TestTheSoftLimitFollowsTheCgroup(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	log, lines := test.NewNullLogger()
	f := follower{log: logrus.NewEntry(log)}
	unreadable := errors.New("permission denied")
	for _, step := range []struct {
		limit     uint64
		err       error
		soft, fit int64
		logged    string
	}{
		{limit: 1000 << 20, soft: 900 << 20, fit: 180 << 20, logged: "Soft memory limit is 900 MiB, 90% of the cgroup's 1000 MiB"},
		{limit: 1000 << 20, soft: 900 << 20, fit: 180 << 20},
		{err: unreadable, soft: 900 << 20, fit: 180 << 20, logged: "Cannot read the cgroup's memory limit"},
		{err: unreadable, soft: 900 << 20, fit: 180 << 20},
		{limit: 2000 << 20, soft: 1800 << 20, fit: 256 << 20, logged: "1800 MiB"},
		{err: cgroup.ErrNoLimit, soft: noLimit, fit: 256 << 20, logged: "No soft memory limit"},
		{err: cgroup.ErrNoCgroup, soft: noLimit, fit: 256 << 20},
	} {
		lines.Reset()
		f.read = func() (uint64, error) { return step.limit, step.err }
		f.refresh()
		require.Equal(t, step.soft, debug.SetMemoryLimit(-1), "%+v", step)
		require.Equal(t, step.fit, memory.Requests.Pool().Bound(), "%+v", step)
		if step.logged == "" {
			require.Empty(t, lines.Entries, "%+v", step)
		} else {
			require.Contains(t, lines.LastEntry().Message, step.logged)
		}
	}
}

func TestGOMEMLIMITWins(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(3 << 30))
	t.Setenv("GOMEMLIMIT", "3GiB")
	log, lines := test.NewNullLogger()
	Follow(logrus.NewEntry(log))
	require.EqualValues(t, 3<<30, debug.SetMemoryLimit(-1))
	require.Equal(t, "Soft memory limit is 3GiB, from GOMEMLIMIT", lines.LastEntry().Message)
}
