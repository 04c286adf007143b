package webconsole

import "barnabas/tools/console"

// SetProxy sets and checks the path prefix and the proxy config. get returns a value by the name of
// its flag; lists are separated by commas.
func SetProxy(cfg *console.Config, get func(flag string) string) error {
	cfg.PathPrefix = get("path-prefix")
	cfg.Proxy = console.ProxyConfig{
		Trusted: []string{get("trusted-proxies")}, Origins: []string{get("allowed-origins")},
		UserHeader: get("proxy-user-header"), GroupsHeader: get("proxy-groups-header"),
		Operators: []string{get("proxy-operators")}, Viewers: []string{get("proxy-viewers")},
	}
	return console.CheckProxy(*cfg)
}
