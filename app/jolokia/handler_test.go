package jolokia

import (
	"encoding/json"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/metrics/mbean"
)

// integration/monitoring/jmx compares the responses with those of Jolokia's agent in Kafka.

var table = mbean.NewTable([]mbean.Bean{
	{Name: "k:type=T,name=A", Class: "C", Description: "D", Attributes: []mbean.Attribute{{Name: "Count", Type: "long", Value: int64(7)}, {Name: "Rate", Type: "double", Value: 2.0}}},
	{Name: `k:type=T,dir="/d"`, Attributes: []mbean.Attribute{{Name: "Value", Value: math.NaN()}}},
	{Name: "java.lang:type=Memory", Attributes: []mbean.Attribute{{Name: "Heap", Value: mbean.MemoryUsage{Used: 5}}}},
})

func serve(settings Settings, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	settings.Context = "/jolokia"
	Handler(settings, func() *mbean.Table { return table }).ServeHTTP(w, r)
	return w
}

func get(path string) *http.Request {
	path, query, _ := strings.Cut(path, "?")
	return &http.Request{Method: http.MethodGet, URL: &url.URL{Path: "/jolokia" + path, RawQuery: query}, Header: http.Header{}}
}

func post(body string) *http.Request {
	return httptest.NewRequest(http.MethodPost, "/jolokia/", strings.NewReader(body))
}

type response struct {
	Status int
	Value  json.RawMessage
}

var reads = map[string]string{
	"/read/k:name=A,type=T/Count":              `7`,
	"/read/k:type=T,name=A":                    `{"Count":7,"Rate":2.0}`,
	"/read/k:type=T,name=A/Rate,Count":         `{"Count":7,"Rate":2.0}`,
	"/read/k:type=T,*/Count":                   `{"k:name=A,type=T":{"Count":7}}`,
	`/read/k:type=T,dir="!/d"/Value`:           `null`,
	"/read/java.lang:type=Memory/Heap/used":    `5`,
	"/read/*:*/*/*/*/used":                     `{"java.lang:type=Memory":{"Heap":5}}`,
	"/search/k:name=*,*?canonicalNaming=false": `["k:type=T,name=A"]`,
	"/search/nothing:*":                        `[]`,
	"/list?maxDepth=1":                         `{"k":1,"java.lang":1}`,
	"/list/k/type=T,name=A/attr/Count":         `{"type":"long","desc":"Count","rw":false}`,
}

func TestValues(t *testing.T) {
	for path, want := range reads {
		var got response
		require.NoError(t, json.Unmarshal(serve(Settings{}, get(path)).Body.Bytes(), &got), path)
		assert.Equal(t, http.StatusOK, got.Status, path)
		assert.Equal(t, want, string(got.Value), path)
	}
}

const bulk = `[{"type":"read","mbean":"k:type=T,name=A","attribute":["Count"],"config":{"ignoreErrors":true}},
	{"type":"read","mbean":"k:type=Nope"}, {"type":"read","mbean":"k:type=T,name=A","attribute":"Nope"}, {"type":"read","mbean":"k"},
	{"type":"write","mbean":"k:type=T,name=A","attribute":"Count","value":1}, {"type":"exec","mbean":"k:type=T,name=A"},
	{"type":"read","mbean":"k:type=T,name=A","target":{"url":"x"}}, {"type":"VERSION"}]`

func TestEachRequestOfABulkHasItsOwnStatus(t *testing.T) {
	var got []response
	require.NoError(t, json.Unmarshal(serve(Settings{}, post(bulk)).Body.Bytes(), &got))
	var statuses []int
	for _, r := range got {
		statuses = append(statuses, r.Status)
	}
	assert.Equal(t, []int{200, 404, 404, 400, 403, 403, 400, 200}, statuses)
	assert.Equal(t, `{"Count":7}`, string(got[0].Value))
}

func TestALoginIsRequiredWithUserAndPassword(t *testing.T) {
	for password, want := range map[string]int{"": 401, "wrong": 401, "secret": 200} {
		r := get("/version")
		if password != "" {
			r.SetBasicAuth("monitor", password)
		}
		assert.Equal(t, want, serve(Settings{User: "monitor", Password: "secret"}, r).Code, password)
	}
}

func TestMalformedAndOversizedBodiesAreRefused(t *testing.T) {
	for body, want := range map[string]int{
		"": 400, "{": 400, "7": 400, `{"type":7}`: 400, strings.Repeat("[", 5000) + strings.Repeat("]", 5000): 400,
		"[" + strings.Repeat("{},", maxBulk) + "{}]": 400, strings.Repeat(" ", maxBody) + "{}": 413,
	} {
		r := post(body)
		r.ContentLength = -1
		assert.Equal(t, want, serve(Settings{}, r).Code, "%.20s", body)
	}
}

// FuzzRequest sends its input as a path and as a body. Every response must be JSON.
func FuzzRequest(f *testing.F) {
	f.Add(bulk)
	f.Add(`{"type":"list","path":"k","config":{"maxDepth":"2"}}`)
	for path := range reads {
		f.Add(path[1:])
	}
	f.Fuzz(func(t *testing.T, input string) {
		for _, r := range []*http.Request{get("/" + input), post(input)} {
			body := serve(Settings{}, r).Body.Bytes()
			require.True(t, json.Valid(body), "%s", body)
		}
	})
}
