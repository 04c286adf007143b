package liveness

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestAnIdleTickAllocatesNothingWithAnyNumberOfBrokers(t *testing.T) {
	for _, brokers := range []int32{5, 50} {
		reports := Reports{}
		for id := range brokers {
			reports[id] = Published{Epoch: 1}
		}
		w, now := NewWitness(0, time.Second), time.Unix(1, 0)
		w.SetReports(reports)
		allocations := testing.AllocsPerRun(10, func() { // after a first call, which starts the probes
			w.Tick(now, nil, func(int32) bool { return true })
			w.SteadyFor()
		})
		assert.Zero(t, allocations, "%d brokers", brokers)
	}
}
