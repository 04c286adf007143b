package oauth

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// tokenEndpoint requests tokens with the client credentials grant (RFC 6749, section 4.4).
type tokenEndpoint struct {
	endpointURL             *url.URL
	client                  *httpClient
	credentials             string // the value of the Authorization header
	form                    string
	firstBackoff, retryTime time.Duration
}

// newTokenEndpoint reads the options clientId, clientSecret and scope, and the configs
// sasl.login.*.
func newTokenEndpoint(c Config, endpointURL *url.URL) (*tokenEndpoint, error) {
	id, secret := strings.TrimSpace(c.Options["clientId"]), strings.TrimSpace(c.Options["clientSecret"])
	if id == "" || secret == "" {
		return nil, errors.New("the login module needs the options clientId and clientSecret")
	}
	if strings.EqualFold(c.text("sasl.oauthbearer.header.urlencode", "false"), "true") {
		id, secret = url.QueryEscape(id), url.QueryEscape(secret)
	}
	form := url.Values{"grant_type": {"client_credentials"}}
	if scope := strings.TrimSpace(c.Options["scope"]); scope != "" {
		form.Set("scope", scope)
	}
	e := &tokenEndpoint{endpointURL: endpointURL,
		credentials: "Basic " + base64.StdEncoding.EncodeToString([]byte(id+":"+secret)), form: form.Encode()}
	connectTimeout, err := c.duration("sasl.login.connect.timeout.ms", time.Millisecond, defaultTimeout)
	if err != nil {
		return nil, err
	}
	readTimeout, err := c.duration("sasl.login.read.timeout.ms", time.Millisecond, defaultTimeout)
	if err != nil {
		return nil, err
	}
	if e.firstBackoff, e.retryTime, err = c.retryBackoff("sasl.login.retry.backoff"); err != nil {
		return nil, err
	}
	e.client, err = c.newHTTPClient(endpointURL, connectTimeout, readTimeout)
	return e, err
}

func (e *tokenEndpoint) obtain(ctx context.Context) (token string, err error) {
	err = retry(ctx, e.firstBackoff, e.retryTime, func() error {
		token, err = e.requestToken(ctx)
		return err
	})
	return token, err
}

func (e *tokenEndpoint) requestToken(ctx context.Context) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.endpointURL.String(), strings.NewReader(e.form))
	if err != nil {
		return "", err
	}
	req.Header.Set("Authorization", e.credentials)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Accept", "application/json")
	req.Header.Set("Cache-Control", "no-cache")
	status, body, err := e.client.do(req)
	if err != nil {
		return "", err
	}
	if status != http.StatusOK && status != http.StatusCreated {
		err = fmt.Errorf("HTTP status %d%s", status, errorDetail(body))
		if isPermanentStatus(status) {
			err = permanentError{err}
		}
		return "", err
	}
	var response struct {
		AccessToken string `json:"access_token"`
	}
	if json.Unmarshal(body, &response) != nil || strings.TrimSpace(response.AccessToken) == "" {
		// The error does not quote the response body, which may hold secrets.
		return "", permanentError{errors.New("the response has no access_token")}
	}
	return strings.TrimSpace(response.AccessToken), nil
}

// isPermanentStatus reports whether a retry would get the same HTTP status.
func isPermanentStatus(status int) bool {
	switch status {
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests:
		return false
	case http.StatusNotImplemented, http.StatusHTTPVersionNotSupported:
		return true
	}
	return status >= 400 && status < 500
}

// errorDetail formats an endpoint's error response (RFC 6749, section 5.2) for the log.
func errorDetail(body []byte) string {
	var response struct {
		Error       string `json:"error"`
		Description string `json:"error_description"`
	}
	if json.Unmarshal(body, &response) != nil || response.Error == "" {
		return ""
	}
	return fmt.Sprintf(": %.200q %.200q", response.Error, response.Description)
}
