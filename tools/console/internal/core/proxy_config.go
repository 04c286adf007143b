package core

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// ProxyConfig describes the reverse proxies in front of a console. An item of a list may hold
// several, separated by commas.
type ProxyConfig struct {
	Trusted []string // IP addresses and CIDR ranges whose X-Forwarded-For and user headers are trusted
	Origins []string // where browsers open the console, such as http://ops.example.com:8080

	UserHeader   string   // names the signed-in user; "": no sign-in by proxy
	GroupsHeader string   // lists that user's groups; "": none
	Operators    []string // user:NAME, group:NAME or *
	Viewers      []string // likewise; a user without a role is refused
}

// The names of the flags.
const (
	prefixOption       = "path-prefix"
	trustedOption      = "trusted-proxies"
	originsOption      = "allowed-origins"
	userHeaderOption   = "proxy-user-header"
	groupsHeaderOption = "proxy-groups-header"
	operatorsOption    = "proxy-operators"
	viewersOption      = "proxy-viewers"
)

// option names a flag and the broker config that equals it.
func option(flag string) string {
	return "--" + flag + " (barnabas.console." + strings.ReplaceAll(flag, "-", ".") + ")"
}

// CheckProxy returns an error if cfg's path prefix or proxy config is invalid or incomplete.
func CheckProxy(site Site, cfg Config) error {
	_, prefixErr := site.cleanPrefix(cfg.PathPrefix)
	_, err := cfg.Proxy.parse()
	return errors.Join(prefixErr, err)
}

var (
	prefixPattern = regexp.MustCompile(`^(/\.*[\w~-][\w.~-]*)*$`)
	headerPattern = regexp.MustCompile(`^[\w-]*$`)
)

// cleanPrefix returns "", or a path with a slash at its start and none at its end.
func (s Site) cleanPrefix(given string) (string, error) {
	prefix := strings.TrimSuffix("/"+strings.TrimPrefix(strings.TrimSpace(given), "/"), "/")
	if !prefixPattern.MatchString(prefix) {
		return "", fmt.Errorf("%s: %.80q is not a path such as /kafka, of letters, digits and . _ ~ -", option(prefixOption), given)
	}
	// Requests are also served without the prefix, so it must not look like a route.
	routes := slices.AppendSeq([]string{"/c", "/do", "/events", "/healthz", "/live", "/readyz", "/static", "/switch"}, maps.Keys(s.API))
	for _, p := range s.Pages {
		routes = append(routes, p.Path)
	}
	for _, route := range routes {
		if prefix != "" && (strings.HasPrefix(route+"/", prefix+"/") || strings.HasPrefix(prefix, route+"/")) {
			return "", fmt.Errorf("%s: %s overlaps the console's own path %s; choose another", option(prefixOption), prefix, route)
		}
	}
	return prefix, nil
}

func (c ProxyConfig) parse() (*proxy, error) {
	p := &proxy{userHeader: strings.TrimSpace(c.UserHeader), groupsHeader: strings.TrimSpace(c.GroupsHeader)}
	err := errors.Join(
		parseEach(trustedOption, c.Trusted, p.addTrusted),
		parseEach(originsOption, c.Origins, p.addOrigin),
		parseEach(operatorsOption, c.Operators, p.operators.add),
		parseEach(viewersOption, c.Viewers, p.viewers.add),
		checkHeaderName(userHeaderOption, p.userHeader),
		checkHeaderName(groupsHeaderOption, p.groupsHeader),
	)
	if err != nil {
		return nil, err
	}
	hasRoles := len(commaSeparated(c.Operators))+len(commaSeparated(c.Viewers)) > 0
	switch {
	case p.userHeader == "" && (hasRoles || p.groupsHeader != ""):
		return nil, fmt.Errorf("the proxy's roles and groups need %s, such as X-Forwarded-User", option(userHeaderOption))
	case p.userHeader == "":
	case len(p.trusted) == 0:
		return nil, fmt.Errorf("%s needs %s: the addresses from which it is believed", option(userHeaderOption), option(trustedOption))
	case !hasRoles:
		return nil, fmt.Errorf("%s needs %s or %s", option(userHeaderOption), option(operatorsOption), option(viewersOption))
	case p.groupsHeader == "" && len(p.operators.groups)+len(p.viewers.groups) > 0:
		return nil, fmt.Errorf("a role for a group needs %s, such as X-Forwarded-Groups", option(groupsHeaderOption))
	case strings.EqualFold(p.userHeader, p.groupsHeader):
		return nil, fmt.Errorf("%s and %s name the same header", option(userHeaderOption), option(groupsHeaderOption))
	}
	return p, nil
}

func parseEach(flag string, list []string, add func(item string) error) error {
	for _, item := range commaSeparated(list) {
		if err := add(item); err != nil {
			return fmt.Errorf("%s: %.80q %w", option(flag), item, err)
		}
	}
	return nil
}

func checkHeaderName(flag, name string) error {
	switch {
	case !headerPattern.MatchString(name):
		return fmt.Errorf("%s: %.80q is not the name of a header", option(flag), name)
	case strings.EqualFold(name, "Authorization") || strings.EqualFold(name, "Cookie"):
		return fmt.Errorf("%s: %s holds credentials, not names", option(flag), name)
	}
	return nil
}

func (p *proxy) addTrusted(item string) error {
	block, err := netip.ParsePrefix(item)
	if addr, notAddr := netip.ParseAddr(item); notAddr == nil {
		block, err = addr.Unmap().Prefix(addr.Unmap().BitLen())
	}
	switch {
	case err != nil || block.Addr().Is4In6():
		return errors.New("is not an IP address or a range such as 10.0.4.0/24")
	case block.Addr().IsUnspecified():
		return errors.New("does not single out the proxies: list their addresses")
	case block != block.Masked():
		return fmt.Errorf("is ambiguous: write %s for the address or %s for the range", block.Addr(), block.Masked())
	}
	p.trusted = append(p.trusted, block)
	return nil
}

func (p *proxy) addOrigin(item string) error {
	origin, err := parseOrigin(item)
	if err == nil {
		p.origins = append(p.origins, origin)
	}
	return err
}

// parseOrigin returns the form that browsers send: in lower case, without a default port.
func parseOrigin(text string) (*url.URL, error) {
	u, err := url.Parse(strings.ToLower(strings.TrimSuffix(text, "/")))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.Contains(u.Host, "*") ||
		*u != (url.URL{Scheme: u.Scheme, Host: u.Host}) {
		return nil, errors.New("is not an origin such as http://ops.example.com:8080, without a path or a wildcard")
	}
	u.Host = strings.TrimSuffix(u.Host, map[string]string{"http": ":80", "https": ":443"}[u.Scheme])
	return u, nil
}

func (m *members) add(item string) error {
	kind, name, _ := strings.Cut(item, ":")
	kind, name = strings.ToLower(kind), strings.TrimSpace(name)
	switch {
	case item == "*":
		m.all = true
	case name == "" || name == "*" || kind != "user" && kind != "group":
		return errors.New("is not user:NAME, group:NAME or *")
	case kind == "user":
		m.users = append(m.users, name)
	default:
		m.groups = append(m.groups, name)
	}
	return nil
}
