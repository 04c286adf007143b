package metrics

import (
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const bytesIn = "kafka.server:type=BrokerTopicMetrics,name=BytesInPerSec"

func viewOf(t *testing.T, source Source) *BeanView {
	r := New(JMXExporter)
	r.Add(source)
	v := NewBeanView(r)
	t.Cleanup(v.Close)
	return v
}

func attributeOf(t *testing.T, v *BeanView, name, attribute string) any {
	t.Helper()
	b := v.Table().Find(name)
	require.NotNil(t, b, name)
	require.Equal(t, name, b.Name, "the order of the keys")
	return b.Value(attribute)
}

func TestMovingRatesFollowASteadyLoadAndDecay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var count atomic.Int64
		var deleted atomic.Bool
		v := viewOf(t, func(s *Scrape) {
			s.Set(&BytesIn, float64(count.Load()))
			s.With(Label{"listener", "L"}).Set(&ConnectionsCreated, float64(count.Load()))
			if !deleted.Load() {
				s.With(Label{"topic", "a"}).Set(&BytesIn, float64(count.Load()))
			}
		})
		time.Sleep(13500 * time.Millisecond) // the load begins between two ticks
		for range 122 {
			count.Add(100)
			time.Sleep(time.Second)
		}
		assert.Equal(t, int64(12200), attributeOf(t, v, bytesIn, "Count"))
		for attribute, window := range map[string]float64{"OneMinuteRate": 60, "FiveMinuteRate": 300, "FifteenMinuteRate": 900} {
			assert.InEpsilon(t, 100*(1-math.Exp(-122/window)), attributeOf(t, v, bytesIn, attribute), 0.01, "the total rises from 0")
			assert.InEpsilon(t, 100, attributeOf(t, v, bytesIn+",topic=a", attribute), 0.01, "a topic's begins at its first rate")
		}
		assert.InEpsilon(t, 12200/135.5, attributeOf(t, v, bytesIn, "MeanRate"), 0.01)
		const listener = "kafka.server:type=socket-server-metrics,listener=L,networkProcessor=0"
		assert.InEpsilon(t, 100, attributeOf(t, v, listener, "connection-creation-rate"), 0.02)

		time.Sleep(time.Minute)
		assert.InEpsilon(t, 100/math.E, attributeOf(t, v, bytesIn+",topic=a", "OneMinuteRate"), 0.01)
		assert.Equal(t, 0.0, attributeOf(t, v, listener, "connection-creation-rate"))
		deleted.Store(true)
		time.Sleep(tickInterval)
		assert.Nil(t, v.Table().Find(bytesIn+",topic=a"))
		assert.NotContains(t, v.rates.meters, meterKey{&BytesIn, ",topic=a"})
	})
}

func TestAHistogramHasKafkasAttributes(t *testing.T) {
	q := NewRequests([]API{{Name: "Produce"}, {Key: 3, Name: "Metadata"}})
	for _, ms := range []time.Duration{10, 20, 30, 100} {
		q.Answered(0, 0, ms*time.Millisecond)
	}
	v := viewOf(t, func(s *Scrape) { q.Collect(s, time.Now()) })
	const total = "kafka.network:type=RequestMetrics,name=TotalTimeMs,request="
	assert.Equal(t, int64(4), attributeOf(t, v, total+"Produce", "Count"))
	assert.Equal(t, 40.0, attributeOf(t, v, total+"Produce", "Mean"))
	for attribute, want := range map[string]float64{"Min": 10, "Max": 100, "StdDev": 40.8, "50thPercentile": 20, "999thPercentile": 100} {
		assert.InEpsilon(t, want, attributeOf(t, v, total+"Produce", attribute), 1.0/8, attribute)
	}
	assert.Equal(t, int64(0), attributeOf(t, v, total+"Metadata", "Count"))
}

func TestLabelsBecomeKeysAsInKafka(t *testing.T) {
	v := viewOf(t, func(s *Scrape) {
		s.With(Label{"partition", "1"}, Label{"topic", "a.b"}).Set(&LogSegments, 2)
		s.With(Label{"logDirectory", "/d"}).Set(&DirectoryOffline, 1)
		quota := s.With(Label{"clientId", "c 1:x"}, Label{"resource", "Produce"}, Label{"user", "CN=a b"})
		quota.Set(&QuotaByteRate, 3)
		quota.Set(&QuotaThrottleTime, 4)
	})
	assert.Equal(t, int32(2), attributeOf(t, v, "kafka.log:type=Log,name=NumLogSegments,topic=a.b,partition=1", "Value"))
	assert.Equal(t, int32(1), attributeOf(t, v, `kafka.log:type=LogManager,name=LogDirectoryOffline,logDirectory="/d"`, "Value"))
	const quota = `kafka.server:type=Produce,user=CN%3Da%20b,client-id="c 1:x"`
	assert.Equal(t, 3.0, attributeOf(t, v, quota, "byte-rate"))
	assert.Equal(t, 4.0, attributeOf(t, v, quota, "throttle-time"))
}
