package metrics

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestEachStageOfARequestHasItsOwnTime(t *testing.T) {
	q := NewRequests([]API{{Key: 1, Name: "Fetch", MaxVersion: 17}})
	synctest.Test(t, func(*testing.T) {
		received := time.Now()
		time.Sleep(time.Millisecond)
		s := q.Begin(1, received)
		time.Sleep(2 * time.Millisecond)
		s.Handled()
		time.Sleep(4 * time.Millisecond)
		q.Answered(1, 12, time.Since(received))
		q.Fetched(false, time.Since(received))
		q.FetchedVersion(false, 12)
		s.Answered(false, 8*time.Millisecond)
		time.Sleep(16 * time.Millisecond)
		s.Writing()
		time.Sleep(32 * time.Millisecond)
		s.Sent()
	})
	q.CountErrors(1, 6, 2)
	q.CountErrors(1, 30000, 1)
	r := New(JMXExporter)
	r.Add(func(s *Scrape) { q.Collect(s, time.Now()) })
	got := scrapeOverHTTP(t, r)
	for i, family := range stageFamilies {
		for _, request := range []string{"request=Fetch", "request=FetchConsumer"} {
			assert.InEpsilon(t, 1<<i, valueOf(t, got, family.times.Name, "quantile=0.99", request), 1.0/8, family.times.Name)
		}
	}
	assert.Equal(t, 2*time.Millisecond, q.Busy())
	assert.Equal(t, 1.0, valueOf(t, got, RequestsTotal.Name, "request=FetchConsumer", "version=12"))
	assert.Equal(t, 2.0, valueOf(t, got, RequestErrors.Name, "error=NOT_LEADER_OR_FOLLOWER", "request=Fetch"))
}

func TestSampledRequestsAreWeightedToCoverUnsampledOnes(t *testing.T) {
	const requests = 10_000
	q, sampled := NewRequests([]API{{Name: "Produce"}}), 0
	synctest.Test(t, func(*testing.T) {
		for range requests {
			if s := q.Begin(0, time.Now()); s != nil {
				sampled++
				time.Sleep(time.Millisecond)
				s.Answered(false, 0)
			}
		}
	})
	assert.Less(t, sampled, requests/10)
	assert.InEpsilon(t, requests, q.Busy().Milliseconds(), 0.01)
}

func TestTheIdleShareIsThatOfTheLastMinute(t *testing.T) {
	var share IdleShare
	start := time.Unix(0, 0)
	_, known := share.Read(start, 0, 2)
	assert.False(t, known)
	idle, _ := share.Read(start.Add(time.Minute), 90*time.Second, 2)
	assert.Equal(t, 0.25, idle)
	idle, _ = share.Read(start.Add(2*time.Minute), 90*time.Second, 2)
	assert.Equal(t, 1.0, idle)
	idle, _ = share.Read(start.Add(3*time.Minute), time.Hour, 2)
	assert.Zero(t, idle)
}

// BenchmarkStagesOfARequest is what the stage timers and the error count add to a produce request.
func BenchmarkStagesOfARequest(b *testing.B) {
	q, received := NewRequests([]API{{Name: "Produce"}}), time.Now()
	for b.Loop() {
		q.CountErrors(0, 0, 1)
		if s := q.Begin(0, received); s != nil {
			s.Answered(false, 0)
			s.Handled()
			s.Writing()
			s.Sent()
		}
	}
}
