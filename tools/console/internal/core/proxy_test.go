package core

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func signInByProxy() ProxyConfig {
	return ProxyConfig{
		Trusted: []string{"127.0.0.2, 127.0.4.0/24", "::1"}, UserHeader: "x-forwarded-user", GroupsHeader: "X-Forwarded-Groups",
		Operators: []string{"group:Kafka Admins,User:root"}, Viewers: []string{"group:org:staff"},
	}
}

func guardWith(t *testing.T, cfg ProxyConfig, users *Users) guard {
	t.Helper()
	p, err := cfg.parse()
	require.NoError(t, err)
	log, _ := test.NewNullLogger()
	g := newGuard(&Console{Config: Config{Users: users, Log: log.WithField("test", t.Name())}}, p)
	g.Local = true
	return g
}

// requestFrom builds a request with pairs of header and value. It is never sent.
func requestFrom(remote string, headers ...string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "http://127.0.0.1:8092/", nil)
	r.RemoteAddr = remote
	for pair := range slices.Chunk(headers, 2) {
		if pair[0] == "Host" {
			r.Host = pair[1]
		} else {
			r.Header.Add(pair[0], pair[1])
		}
	}
	return r
}

const userHeader, groupsHeader = "X-Forwarded-User", "X-Forwarded-Groups"

func TestAProxysUsersGetTheirRoles(t *testing.T) {
	g := guardWith(t, signInByProxy(), nil)
	for _, c := range []struct {
		request *http.Request
		want    User
		refusal string
	}{
		{requestFrom("127.0.0.2:1", userHeader, "olga", groupsHeader, "org:staff, Kafka Admins"), User{Name: "olga", Acts: true, Records: true}, ""},
		{requestFrom("127.0.4.9:1", userHeader, "olga", groupsHeader, "a", groupsHeader, "Kafka Admins"), User{Name: "olga", Acts: true, Records: true}, ""},
		{requestFrom("[::ffff:127.0.0.2]:1", userHeader, "root"), User{Name: "root", Acts: true, Records: true}, ""},
		{requestFrom("[::1]:1", userHeader, "Věra", groupsHeader, "org:staff"), User{Name: "Věra", Acts: false, Records: true}, ""},
		{requestFrom("127.0.0.2:1", userHeader, "Kafka Admins", groupsHeader, "root,Kafka"), User{}, `the groups "root, Kafka"`},
		{requestFrom("127.0.0.2:1", userHeader, "guest"), User{}, "has no role"},
		{requestFrom("127.0.0.2:1", groupsHeader, "Kafka Admins"), User{}, "has no x-forwarded-user header"},
		{requestFrom("127.0.0.2:1", "X_Forwarded_User", "root"), User{}, "has no x-forwarded-user header"},
		{requestFrom("127.0.0.2:1", userHeader, "root", userHeader, "guest"), User{}, "is repeated"},
		{requestFrom("127.0.0.2:1", userHeader, "\xff", groupsHeader, "org:staff"), User{}, "not a user name"},
		{requestFrom("127.0.0.2:1", userHeader, strings.Repeat("x", 257), groupsHeader, "org:staff"), User{}, "not a user name"},
		{requestFrom("127.0.0.3:1", userHeader, "root", "X-Forwarded-For", "127.0.0.2"), User{}, "came from 127.0.0.3"},
		{requestFrom("127.0.0.1:1"), User{}, "came from 127.0.0.1"},
	} {
		response := httptest.NewRecorder()
		user, admitted := g.Authenticate(response, c.request)
		assert.Equal(t, c.want, user, c.request.Header)
		assert.Equal(t, c.refusal == "", admitted, c.request.Header)
		assert.Contains(t, response.Body.String(), c.refusal)
	}
}

func TestPasswordsWorkBesideAProxyAndAreLimitedPerClient(t *testing.T) {
	users, err := readUsersText(t, "vera:viewer:right")
	require.NoError(t, err)
	g := guardWith(t, signInByProxy(), users)
	signIn := func(password string, r *http.Request) User {
		r.SetBasicAuth("vera", password)
		user, _ := g.Authenticate(httptest.NewRecorder(), r)
		return user
	}
	assert.Equal(t, User{Name: "vera", Acts: false, Records: true}, signIn("right", requestFrom("127.0.0.3:1", userHeader, "root")))
	assert.Zero(t, signIn("wrong", requestFrom("127.0.0.2:1", "X-Forwarded-For", "127.0.0.7, 127.0.0.8, 127.0.4.1")))
	assert.Len(t, g.Logins.BlockedUntil, 1)
	assert.Contains(t, g.Logins.BlockedUntil, AddressRange("127.0.0.8"))
	assert.Zero(t, signIn("wrong", requestFrom("127.0.0.9:1", "X-Forwarded-For", "127.0.0.7")))
	assert.Contains(t, g.Logins.BlockedUntil, AddressRange("127.0.0.9"))
	assert.NotZero(t, signIn("right", requestFrom("127.0.0.2:1", "X-Forwarded-For", "127.0.0.7")))
}

func TestAProxyWithoutSignInIsReadOnly(t *testing.T) {
	g := guardWith(t, ProxyConfig{Trusted: []string{"127.0.0.2"}, Origins: []string{"http://kafka.test:8080"}}, nil)
	for _, r := range []*http.Request{
		requestFrom("127.0.0.2:1"), requestFrom("127.0.0.2:1", userHeader, "root"), requestFrom("127.0.0.1:1", "Host", "kafka.test"),
	} {
		user, admitted := g.Authenticate(httptest.NewRecorder(), r)
		assert.True(t, admitted)
		assert.Zero(t, user)
	}
}

func TestTheOriginOfAFormBehindAProxy(t *testing.T) {
	p := guardWith(t, ProxyConfig{Origins: []string{"HTTP://Allowed.test:80/"}}, nil).proxy
	const own = "http://kafka.test:8080"
	for _, c := range []struct {
		origin  string
		headers []string
		refusal string
	}{
		{own, []string{"Host", "kafka.test:8080"}, ""},
		{own, []string{"X-Forwarded-Host", "kafka.test:8080, inner.test"}, ""},
		{own, []string{"X-Forwarded-Host", "kafka.test", "X-Forwarded-Port", "8080"}, ""},
		{own, []string{"Forwarded", `for=127.0.0.9;host="kafka.test:8080";proto=http`}, ""},
		{"https://kafka.test", []string{"Host", "kafka.test:443"}, ""},
		{"https://kafka.test", []string{"Sec-Fetch-Site", "same-origin"}, ""},
		{"http://allowed.test", nil, ""},
		{own, nil, "addressed to 127.0.0.1:8092. If that origin is your proxy"},
		{own, []string{"Host", "kafka.test"}, "$http_host"},
		{"http://allowed.test:81", nil, "--allowed-origins"},
		{"http://other.test", []string{"X-Forwarded-Host", "kafka.test:8080"}, "sent from http://other.test"},
		{"http://allowed.test", []string{"Sec-Fetch-Site", "cross-site"}, "another site"},
		{"null", []string{"X-Forwarded-Host", "null"}, "another site"},
	} {
		err := p.checkOrigin(requestFrom("127.0.0.1:1", append(c.headers, "Origin", c.origin)...))
		if c.refusal == "" {
			assert.NoError(t, err, c)
		} else {
			assert.ErrorContains(t, err, c.refusal, c)
		}
	}
}

func TestAMistakeInTheProxyConfigIsRefused(t *testing.T) {
	for want, change := range map[string]func(*ProxyConfig){
		"needs --trusted-proxies (barnabas.console.trusted.proxies)": func(c *ProxyConfig) { c.Trusted = []string{" , "} },

		`"nginx" is not an IP address`: func(c *ProxyConfig) { c.Trusted = []string{"nginx"} },
		`"127.0.0.2:80" is not an IP`:  func(c *ProxyConfig) { c.Trusted = []string{"127.0.0.2:80"} },
		`"0.0.0.0/0" does not single`:  func(c *ProxyConfig) { c.Trusted = []string{"0.0.0.0/0"} },
		`"::/0" does not single`:       func(c *ProxyConfig) { c.Trusted = []string{"::/0"} },
		"127.0.0.0/8 for the range":    func(c *ProxyConfig) { c.Trusted = []string{"127.0.0.2/8"} },
		"need --proxy-user-header":     func(c *ProxyConfig) { c.UserHeader = "" },
		"needs --proxy-groups-header":  func(c *ProxyConfig) { c.GroupsHeader = "" },
		"needs --proxy-operators":      func(c *ProxyConfig) { c.Operators, c.Viewers = nil, nil },
		"name the same header":         func(c *ProxyConfig) { c.GroupsHeader = userHeader },
		"not the name of a header":     func(c *ProxyConfig) { c.UserHeader = "X-User: olga" },
		"holds credentials":            func(c *ProxyConfig) { c.UserHeader = "authorization" },
		`"admins" is not user:NAME`:    func(c *ProxyConfig) { c.Operators = []string{"admins"} },
		`"group:*" is not user:NAME`:   func(c *ProxyConfig) { c.Viewers = []string{"group:*"} },
		`"kafka.test" is not an`:       func(c *ProxyConfig) { c.Origins = []string{"kafka.test"} },
		`test/kafka" is not an origin`: func(c *ProxyConfig) { c.Origins = []string{"http://kafka.test/kafka"} },
	} {
		cfg := signInByProxy()
		change(&cfg)
		assert.ErrorContains(t, CheckProxy(Site{}, Config{Proxy: cfg}), want)
	}
}

func TestPathPrefixes(t *testing.T) {
	site := Site{Pages: []Page{{Path: "/"}, {Path: "/moves/new"}}}
	for given, want := range map[string]string{"": "", "/": "", "kafka": "/kafka", " /ops/kafka-1.a/ ": "/ops/kafka-1.a", "/console": "/console"} {
		prefix, err := site.cleanPrefix(given)
		assert.NoError(t, err)
		assert.Equal(t, want, prefix)
	}
	for _, given := range []string{"//kafka.test", "/a/../b", "/a b", `/a"`, "/{a}", "/a?b", "http://kafka.test/kafka", "/moves", "/static", "/c/x"} {
		_, err := site.cleanPrefix(given)
		assert.ErrorContains(t, err, "--path-prefix", given)
	}
}
