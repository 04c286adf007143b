package oauth

import (
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/security/ssl"
)

// Config is the OAUTHBEARER configuration of a listener or a client.
type Config struct {
	// Setting looks up a config by name, such as sasl.oauthbearer.jwks.endpoint.url; "" means not
	// set.
	Setting func(name string) string
	// Options are those of the login module. They hold secrets.
	Options map[string]string
	// AllowedURLs are the only URLs that the configs may name; nil allows any.
	AllowedURLs []string
	// TLS holds the JVM options that apply to HTTPS connections.
	TLS ssl.Runtime
}

func (c Config) text(name, otherwise string) string {
	if value := strings.TrimSpace(c.Setting(name)); value != "" {
		return value
	}
	return otherwise
}

// duration reads a config as a whole number of units, clamped to the longest time.Duration.
func (c Config) duration(name string, unit, otherwise time.Duration) (time.Duration, error) {
	text := c.text(name, "")
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%s: %q is not a non-negative integer", name, text)
	}
	return time.Duration(min(n, math.MaxInt64/int64(unit))) * unit, nil
}

func (c Config) fraction(name string, otherwise float64) (float64, error) {
	text := c.text(name, "")
	if text == "" {
		return otherwise, nil
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || !(f >= 0 && f <= 1) {
		return 0, fmt.Errorf("%s: %q is not a number from 0 to 1", name, text)
	}
	return f, nil
}

// The schemes of endpoints.
const (
	schemeFile  = "file"
	schemeHTTP  = "http"
	schemeHTTPS = "https"
)

// endpoint reads a config that is a file, http or https URL.
func (c Config) endpoint(name string) (*url.URL, error) {
	text := c.text(name, "")
	if text == "" {
		return nil, fmt.Errorf("%s is not set", name)
	}
	u, err := url.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	switch u.Scheme { // Parse has lower-cased it
	case schemeFile:
		if u.Path == "" {
			return nil, fmt.Errorf("%s: %s names no file", name, u.Redacted())
		}
	case schemeHTTP, schemeHTTPS:
		if u.Hostname() == "" {
			return nil, fmt.Errorf("%s: %s names no host", name, u.Redacted())
		}
	default:
		return nil, fmt.Errorf("%s: %s is not a file, http or https URL", name, u.Redacted())
	}
	if c.AllowedURLs != nil && !slices.Contains(c.AllowedURLs, text) {
		return nil, fmt.Errorf("%s: %s is not allowed by the system property org.apache.kafka.sasl.oauthbearer.allowed.urls", name, u.Redacted())
	}
	return u, nil
}
