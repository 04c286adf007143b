package oauth

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"barnabas/internal/base/wait"
)

const (
	defaultTimeout   = 20 * time.Second // default connect and read timeout
	maxResponseBytes = 1 << 20
)

// httpClient is an HTTP client with timeouts and without keep-alive. It reads at most
// maxResponseBytes.
type httpClient struct{ client *http.Client }

// newHTTPClient creates the HTTP client for a URL. The login module's ssl.* options configure TLS.
func (c Config) newHTTPClient(endpointURL *url.URL, connectTimeout, readTimeout time.Duration) (*httpClient, error) {
	if connectTimeout == 0 || readTimeout == 0 { // a timeout of 0 would mean waiting forever
		connectTimeout, readTimeout = defaultTimeout, defaultTimeout
	}
	transport := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: connectTimeout}).DialContext,
		TLSHandshakeTimeout: connectTimeout,
		DisableKeepAlives:   true,
	}
	if endpointURL.Scheme == schemeHTTPS {
		var err error
		if transport.TLSClientConfig, err = c.tlsConfig(net.JoinHostPort(endpointURL.Hostname(), endpointURL.Port())); err != nil {
			return nil, err
		}
	}
	return &httpClient{&http.Client{Transport: transport, Timeout: connectTimeout + readTimeout}}, nil
}

// tlsConfig returns the TLS configuration from the login module's ssl.* options or, without any,
// the JVM's defaults.
func (c Config) tlsConfig(addr string) (*tls.Config, error) {
	if !slices.ContainsFunc(slices.Collect(maps.Keys(c.Options)), func(name string) bool { return strings.HasPrefix(name, "ssl.") }) {
		return c.TLS.HTTPSClient(addr)
	}
	encryption, err := c.TLS.Client(func(name string) string {
		value, given := c.Options[name]
		if !given && name == "ssl.endpoint.identification.algorithm" {
			return "https"
		}
		return value
	})
	if err != nil {
		return nil, fmt.Errorf("the login module's options: %w", err)
	}
	return encryption(addr), nil
}

func (c *httpClient) do(req *http.Request) (status int, body []byte, err error) {
	resp, err := c.client.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	if err == nil && len(body) > maxResponseBytes {
		err = fmt.Errorf("the response is larger than %d bytes", maxResponseBytes)
	}
	return resp.StatusCode, body, err
}

// get returns the JWKS at a URL. Like Java, it accepts any media type.
func (c *httpClient) get(ctx context.Context, endpointURL string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, endpointURL, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", "application/json, application/jwk-set+json, */*;q=0.2")
	status, body, err := c.do(req)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("HTTP status %d", status)
	}
	return body, err
}

// retryBackoff reads the retry backoff configs PREFIX.ms and PREFIX.max.ms.
func (c Config) retryBackoff(prefix string) (first, all time.Duration, err error) {
	if first, err = c.duration(prefix+".ms", time.Millisecond, 100*time.Millisecond); err != nil {
		return 0, 0, err
	}
	if all, err = c.duration(prefix+".max.ms", time.Millisecond, 10*time.Second); err != nil {
		return 0, 0, err
	}
	if all < first {
		return 0, 0, fmt.Errorf("%s.max.ms: %s is less than %s.ms, %s", prefix, all, prefix, first)
	}
	return first, all, nil
}

// permanentError wraps an error that a retry would not fix.
type permanentError struct{ error }

func (f permanentError) Unwrap() error { return f.error }

// retry calls try until it succeeds or the total time limit, given by the parameter all, has
// passed. The backoff starts at the duration first and doubles after each attempt. retry returns
// the last error.
func retry(ctx context.Context, first, all time.Duration, try func() error) error {
	end := time.Now().Add(all)
	for pause := first; ; pause *= 2 {
		err := try()
		if err == nil || errors.As(err, &permanentError{}) {
			return err
		}
		delay := min(pause, time.Until(end))
		if delay <= 0 {
			return err
		}
		if !wait.For(ctx, delay) {
			return err
		}
	}
}
