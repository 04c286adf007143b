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
)

const (
	usualWait = 20 * time.Second // for a connection, and for an answer
	maxAnswer = 1 << 20
)

// caller asks an address over HTTP. It holds no connections, waits no longer than it is told, and reads no more than maxAnswer.
type caller struct{ client *http.Client }

// caller makes one. Options of the login module say whom to trust, under the names of ssl.* settings.
func (c Config) caller(where *url.URL, connecting, answering time.Duration) (*caller, error) {
	if connecting == 0 || answering == 0 { // which would be for ever
		connecting, answering = usualWait, usualWait
	}
	transport := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: connecting}).DialContext,
		TLSHandshakeTimeout: connecting,
		DisableKeepAlives:   true,
	}
	if where.Scheme == schemeHTTPS {
		var err error
		if transport.TLSClientConfig, err = c.encryption(net.JoinHostPort(where.Hostname(), where.Port())); err != nil {
			return nil, err
		}
	}
	return &caller{&http.Client{Transport: transport, Timeout: connecting + answering}}, nil
}

// encryption follows the login module's ssl.* options or, without any, the JVM's defaults.
func (c Config) encryption(addr string) (*tls.Config, error) {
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

func (c *caller) ask(req *http.Request) (status int, body []byte, err error) {
	req.Header.Set("Accept", "application/json")
	resp, err := c.client.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	if err == nil && len(body) > maxAnswer {
		err = fmt.Errorf("the response is larger than %d bytes", maxAnswer)
	}
	return resp.StatusCode, body, err
}

// get gives what stands at an address.
func (c *caller) get(ctx context.Context, where string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, where, nil)
	if err != nil {
		return nil, err
	}
	status, body, err := c.ask(req)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("HTTP status %d", status)
	}
	return body, err
}

// pauses reads the settings of retry.
func (c Config) pauses(prefix string) (first, all time.Duration, err error) {
	if first, err = c.span(prefix+".ms", time.Millisecond, 100*time.Millisecond); err != nil {
		return 0, 0, err
	}
	if all, err = c.span(prefix+".max.ms", time.Millisecond, 10*time.Second); err != nil {
		return 0, 0, err
	}
	if all < first {
		return 0, 0, fmt.Errorf("%s.max.ms: %s is less than %s.ms, %s", prefix, all, prefix, first)
	}
	return first, all, nil
}

// final is an error that trying again would not mend.
type final struct{ error }

func (f final) Unwrap() error { return f.error }

// retry tries again and again, with pauses that double from the first on, for as long as all of it. It gives the last error.
func retry(ctx context.Context, first, all time.Duration, try func() error) error {
	end := time.Now().Add(all)
	for pause := first; ; pause *= 2 {
		err := try()
		if err == nil || errors.As(err, &final{}) {
			return err
		}
		wait := min(pause, time.Until(end))
		if wait <= 0 {
			return err
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return err
		}
	}
}
