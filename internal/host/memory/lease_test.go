package memory

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestALeaseGivesBackEachByteOnce(t *testing.T) {
	p := NewPool(100)
	l := p.Lease(80, nil)
	l.Shrink(90)
	require.EqualValues(t, 80, p.Used())
	l.Shrink(30)
	require.EqualValues(t, 30, p.Used())
	l.Release()
	l.Release()
	require.Zero(t, p.Used())
}

func TestOnlyAStalledLeaseStopsCounting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(100)
		l := p.LeaseNow(200)
		stop := l.ReleaseIfStalled()
		stop()
		time.Sleep(2 * stallTimeout)
		require.EqualValues(t, 200, p.Used())

		began := time.Now()
		l.ReleaseIfStalled()
		p.Lease(10, nil)
		require.Equal(t, stallTimeout, time.Since(began))
		l.Release()
		require.EqualValues(t, 10, p.Used())
	})
}
