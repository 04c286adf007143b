package metrics

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func get(r *Registry, target, encoding string) *httptest.ResponseRecorder {
	req, resp := httptest.NewRequest(http.MethodGet, target, nil), httptest.NewRecorder()
	req.Header.Set("Accept-Encoding", encoding)
	newScrapeHandler(r, quietLog()).ServeHTTP(resp, req)
	return resp
}

func TestAScrapeUsesOneMetricNamingScheme(t *testing.T) {
	var timer Timer
	timer.Add(7 * time.Microsecond)
	r := New(Strimzi)
	r.Add(func(s *Scrape) {
		s.Set(&ISRShrinks, 1)
		s.Set(&NetworkIdle, 0.5)
		s.Set(&Cleanings, 2)
		s.With(Label{"logDirectory", "/d"}).Set(&UncleanablePartition, 3)
		s.With(Label{"resource", "Produce"}, Label{"clientId", "a\xff\n"}).Set(&QuotaByteRate, 4)
		s.With(Label{"resource", "Fetch"}, Label{"user", "u"}).Set(&QuotaByteRate, 5)
		timer.Collect(s, time.Now(), &FlushTime, &FlushTimeCount)
	})
	for query, lines := range map[string][]string{
		"": {"kafka_server_replicamanager_isrshrinks_total 1", "kafka_network_socketserver_networkprocessoravgidle_percent 0.5"},
		"?names=jmx-exporter": {
			"kafka_network_socketserver_networkprocessoravgidlepercent 0.5", "kafka_log_logflushstats_logflushrateandtimems_count 1",
			`kafka_server_quota_byte_rate{clientId="a?\n",resource="Produce"} 4`,
		},
		"?names=confluent": {
			"kafka_server_replicamanager_isrshrinkspersec 1", "barnabas_log_cleaner_cleanings_total 2",
			`kafka_log_logcleanermanager_uncleanable_partitions_count{logdirectory="/d"} 3`,
			`kafka_server_produce_byte_rate{client_id="a?\n"} 4`, `kafka_server_fetch_byte_rate{user="u"} 5`,
			"kafka_log_logflushstats_logflushrateandtimems 1", `kafka_log_logflushstats_logflushrateandtimems{quantile="0.99"} 0.007`,
		},
	} {
		text := get(r, "/metrics"+query, "").Body.String()
		assert.Subset(t, strings.Split(text, "\n"), lines, query)
		assert.Equal(t, 12, strings.Count(text, "\nkafka_"), "%s: each value is there once", query)
	}
	assert.Equal(t, http.StatusBadRequest, get(r, "/metrics?names=other", "").Code)
	families, err := r.Gather()
	require.NoError(t, err)
	assert.Equal(t, Cleanings.Name, families[0].GetName())
}

func TestAScrapeIsCompressedOnlyOnRequest(t *testing.T) {
	for _, refused := range []string{"", "br", "gzip;q=0", "gzip; q=0.0"} {
		assert.Contains(t, get(New(JMXExporter), "/metrics", refused).Body.String(), "go_goroutines", refused)
	}
	zipped, err := gzip.NewReader(get(New(JMXExporter), "/metrics", "br, gzip;q=0.5").Body)
	require.NoError(t, err)
	text, err := io.ReadAll(zipped)
	require.NoError(t, err)
	assert.Contains(t, string(text), "go_goroutines")
}

func TestSomeSeriesHaveASecondName(t *testing.T) {
	r := New(JMXExporter)
	r.Add(func(s *Scrape) {
		s.With(Label{"request", "Produce"}).Set(&RequestTimeCount, 7)
		s.With(Label{"listener", "L"}, Label{"clientSoftwareName", "kgo"}, Label{"clientSoftwareVersion", "1"}).Set(&SoftwareConnections, 2)
	})
	const count = "kafka_network_requestmetrics_totaltimems_count"
	for names, lines := range map[string][]string{
		"strimzi-1.x": {count + `{request="Produce"} 7`, "# TYPE " + count + "_total counter", count + `_total{request="Produce"} 7`},
		"confluent": {
			`kafka_server_socketservermetrics_connections{client_software_name="kgo",client_software_version="1",listener="L"} 2`,
			`kafka_server_socketservermetrics_connections_software{clientsoftwarename="kgo",clientsoftwareversion="1",listener="L"} 2`,
		},
	} {
		text := get(r, "/metrics?names="+names, "").Body.String()
		assert.Subset(t, strings.Split(text, "\n"), lines, names)
		parser := expfmt.NewTextParser(model.LegacyValidation)
		_, err := parser.TextToMetricFamilies(strings.NewReader(text))
		assert.NoError(t, err, names)
	}
	assert.NotContains(t, get(r, "/metrics", "").Body.String(), count+"_total")
}

func TestARateCoversTheScrapesOfTheLastHalfMinute(t *testing.T) {
	r, key := scrapeRates{}, meterKey{&ConnectionsCreated, ""}
	read := func(second int, count float64) float64 {
		return r.read(key, count, started.Add(time.Duration(second)*time.Second))
	}
	assert.Equal(t, 10.0, read(10, 100), "since the start")
	for second := 11; second <= 100; second++ {
		read(second, 100+2*float64(second-10))
	}
	assert.Equal(t, 2.0, read(101, 282))
	assert.Less(t, len(r[key]), 10)
	assert.Equal(t, 0.5, read(110, 5), "the count began again after the reading at 100 s")
}
