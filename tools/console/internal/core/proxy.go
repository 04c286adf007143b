package core

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// proxy is a checked ProxyConfig. It decides which headers of a request to trust.
type proxy struct {
	trusted            []netip.Prefix
	origins            []*url.URL
	userHeader         string
	groupsHeader       string
	operators, viewers members
}

// members are the users that have a role.
type members struct {
	all           bool
	users, groups []string
}

func (m members) has(user string, groups []string) bool {
	return m.all || slices.Contains(m.users, user) || slices.ContainsFunc(groups, func(g string) bool { return slices.Contains(m.groups, g) })
}

func (p *proxy) trusts(addr netip.Addr) bool {
	return slices.ContainsFunc(p.trusted, func(t netip.Prefix) bool { return t.Contains(addr) })
}

// peer is the other end of the connection, which no header can change.
func peer(r *http.Request) netip.Addr { return addressOf(r.RemoteAddr) }

// addressOf parses an IP address with or without a port. The result is invalid for other text.
func addressOf(text string) netip.Addr {
	addr, _ := netip.ParseAddr(hostName(text))
	return addr.Unmap().WithZone("")
}

func hostName(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		return name
	}
	return strings.Trim(host, "[]")
}

// headerItems are the comma-separated items of all lines of a header.
func headerItems(r *http.Request, name string) []string {
	return commaSeparated(r.Header.Values(name))
}

func commaSeparated(lines []string) (items []string) {
	for item := range strings.SplitSeq(strings.Join(lines, ","), ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return items
}

// client is the last address before the trusted proxies. Earlier entries of X-Forwarded-For are the
// client's own claims.
func (p *proxy) client(r *http.Request) netip.Addr {
	addr := peer(r)
	for _, hop := range slices.Backward(headerItems(r, "X-Forwarded-For")) {
		previous := addressOf(hop)
		if !p.trusts(addr) || !previous.IsValid() {
			break
		}
		addr = previous
	}
	return addr
}

const maxUserName = 256

// user returns the user that a trusted proxy names. It has no name if there is none, and the error
// says why a named user is refused.
func (p *proxy) user(r *http.Request) (User, error) {
	if p.userHeader == "" || !p.trusts(peer(r)) {
		return User{}, nil
	}
	if len(r.Header.Values(p.userHeader)) > 1 {
		return User{}, fmt.Errorf("the header %s is repeated: the proxy must replace it, not add to it", p.userHeader)
	}
	name := r.Header.Get(p.userHeader)
	if name == "" {
		return User{}, nil
	}
	if len(name) > maxUserName || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return User{}, fmt.Errorf("the header %s is not a user name of up to %d bytes of UTF-8", p.userHeader, maxUserName)
	}
	groups := headerItems(r, p.groupsHeader)
	if acts := p.operators.has(name, groups); acts || p.viewers.has(name, groups) {
		return User{Name: name, Acts: acts, Records: true}, nil
	}
	passed := "no groups"
	if len(groups) > 0 {
		passed = fmt.Sprintf("the groups %.500q", strings.Join(groups, ", "))
	}
	return User{}, fmt.Errorf("the user %q has no role in this console, and the proxy passed on %s: add the user or a group to %s or to %s",
		name, passed, option(viewersOption), option(operatorsOption))
}

// whyNoUser explains a request for which user returned no name.
func (p *proxy) whyNoUser(r *http.Request) error {
	if p.trusts(peer(r)) {
		return fmt.Errorf("sign in through the proxy: this request has no %s header", p.userHeader)
	}
	return fmt.Errorf("sign in through the proxy: this request came from %s, which is not in %s", peer(r), option(trustedOption))
}

// serves reports whether host is that of an allowed origin. Proxies often leave out the port.
func (p *proxy) serves(host string) bool {
	return slices.ContainsFunc(p.origins, func(o *url.URL) bool { return strings.EqualFold(o.Hostname(), hostName(host)) })
}

// checkOrigin refuses a form that another site sent. Over plain HTTP a browser sends only Origin,
// which no longer equals Host behind a proxy that rewrites it.
func (p *proxy) checkOrigin(r *http.Request) error {
	if http.NewCrossOriginProtection().Check(r) == nil {
		return nil
	}
	origin, err := parseOrigin(r.Header.Get("Origin"))
	if err != nil || r.Header.Get("Sec-Fetch-Site") != "" {
		return errors.New("the form was sent from another site: open the console's own page and send it again")
	}
	// These headers need no trusted sender: another site cannot make a browser add them.
	for _, host := range forwardedHosts(r) {
		if forwarded, err := parseOrigin(origin.Scheme + "://" + host); err == nil && *forwarded == *origin {
			return nil
		}
	}
	if slices.ContainsFunc(p.origins, func(o *url.URL) bool { return *o == *origin }) {
		return nil
	}
	return fmt.Errorf("the form was sent from %.200s, but the request is addressed to %.200s. If that origin is your proxy, "+
		"make it keep the host (nginx: proxy_set_header Host $http_host), or add the origin to %s", origin, r.Host, option(originsOption))
}

// forwardedHosts are the hosts that proxies say the browser asked for.
func forwardedHosts(r *http.Request) []string {
	hosts := append(headerItems(r, "X-Forwarded-Host"), r.Host)
	if ports := headerItems(r, "X-Forwarded-Port"); len(ports) > 0 {
		hosts = append(hosts, net.JoinHostPort(hostName(hosts[0]), ports[0]))
	}
	for _, element := range headerItems(r, "Forwarded") {
		for pair := range strings.SplitSeq(element, ";") {
			if name, value, _ := strings.Cut(strings.TrimSpace(pair), "="); strings.EqualFold(name, "host") {
				hosts = append(hosts, strings.Trim(value, `"`))
			}
		}
	}
	return hosts
}

// proxyHeaders are the beginnings of the headers that proxies and tunnels add, in lower case.
var proxyHeaders = []string{
	"forwarded", "via", "x-forwarded", "x-real-ip", "x-original-", "x-client-ip", "x-cluster-client-ip", "client-ip", "true-client-ip",
	"x-proxyuser-ip", "x-envoy-", "x-azure-", "x-amzn-trace-id", "cf-", "cdn-loop", "fastly-client-ip", "fly-client-ip", "tailscale-",
}

// proxied reports whether a request shows that it came through a proxy. nginx adds no header unless
// told to, but by default forwards in HTTP/1.0, which no browser sends.
func proxied(r *http.Request) bool {
	for name := range r.Header {
		name = strings.ToLower(name)
		if slices.ContainsFunc(proxyHeaders, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			return true
		}
	}
	return !r.ProtoAtLeast(1, 1)
}
