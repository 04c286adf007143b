package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Source is a place from which AWS credentials are taken.
type Source string

// The sources other than Anonymous are listed in the order in which Amazon's Java SDK tries them.
const (
	Environment     Source = "environment"
	WebIdentity     Source = "web identity token"
	Profile         Source = "profile"
	Container       Source = "container"
	InstanceProfile Source = "instance profile"
	Anonymous       Source = "anonymous"
)

// Keys are AWS credentials.
type Keys struct{ ID, Secret, SessionToken string }

// Credentials selects the credentials of an S3 store. The zero value tries each Source in order.
type Credentials struct {
	// Keys takes precedence if it is set. It is called again periodically, so keys can be rotated.
	Keys   func() (Keys, error)
	Source Source
}

// refreshInterval is how long credentials without an expiry time are used before they are read again.
const refreshInterval = 10 * time.Second

// provider replaces the library's chain, which hides errors and then sends anonymous requests.
// The library serializes the calls to it.
type provider struct {
	Credentials
	identity *Identity // replaces Credentials
	region   string
	current  credentials.Value
	refresh  time.Time
}

func (p *provider) IsExpired() bool { return !time.Now().Before(p.refresh) }

func (p *provider) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

func (p *provider) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	value, err := p.find()
	now := time.Now()
	if err != nil {
		// Valid credentials outlast a file that is being rewritten, or an outage of their issuer.
		if p.current.AccessKeyID == "" || !p.current.Expiration.IsZero() && now.After(p.current.Expiration) {
			return value, err
		}
		p.refresh = now.Add(refreshInterval)
		return p.current, nil
	}
	p.current, p.refresh = value, now.Add(max(refreshInterval, value.Expiration.Sub(now)/2))
	return value, nil
}

func (p *provider) find() (credentials.Value, error) {
	if p.identity != nil {
		return p.identity.find()
	}
	if p.Keys != nil {
		keys, err := p.Keys()
		return credentials.Value{
			AccessKeyID: keys.ID, SecretAccessKey: keys.Secret, SessionToken: keys.SessionToken, SignerType: credentials.SignatureV4,
		}, err
	}
	sources := []Source{Environment, WebIdentity, Profile, Container, InstanceProfile}
	if p.Source == Anonymous {
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	} else if p.Source != "" {
		sources = []Source{p.Source}
	}
	var reasons []string
	for _, source := range sources {
		value, err := p.from(source)
		if err == nil && value.AccessKeyID != "" && value.SecretAccessKey != "" {
			return value, nil
		}
		reasons = append(reasons, fmt.Sprintf("%s: %v", source, cmp.Or(err, errNotSet)))
		// The broker must not act under another identity when the profile that was named is unusable.
		if source == Profile && (os.Getenv("AWS_PROFILE") != "" || errors.Is(err, errRole)) {
			break
		}
	}
	return credentials.Value{}, fmt.Errorf("no AWS credentials (%s)", strings.Join(reasons, "; "))
}

var errNotSet = errors.New("not set")

func (p *provider) from(source Source) (credentials.Value, error) {
	// Metadata services use plain HTTP on the local link, and must not be reached through a proxy.
	transport := &http.Transport{DisableKeepAlives: true, Proxy: func(r *http.Request) (*url.URL, error) {
		if r.URL.Scheme != "https" {
			return nil, nil
		}
		return http.ProxyFromEnvironment(r)
	}}
	cc := &credentials.CredContext{Client: &http.Client{Transport: transport, Timeout: 10 * time.Second}}
	role := &credentials.IAM{Region: p.region}
	switch {
	case source == Environment:
		return new(credentials.EnvAWS).RetrieveWithCredContext(cc)
	case source == Profile:
		return p.fromProfile(cc, cmp.Or(os.Getenv("AWS_PROFILE"), "default"), nil)
	case source != roleSource():
		return credentials.Value{}, errors.New("not selected by the AWS_* variables")
	case source == WebIdentity:
		_, role.Endpoint = EndpointVariable("STS")
	case source == InstanceProfile:
		if strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
			return credentials.Value{}, errors.New("disabled by AWS_EC2_METADATA_DISABLED")
		}
		role.Endpoint = strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
	}
	return role.RetrieveWithCredContext(cc)
}

// EndpointVariable returns the environment variable that sets the endpoint of a service such as
// S3, and its value. The value is empty if there is none.
func EndpointVariable(service string) (name, value string) {
	if strings.EqualFold(os.Getenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"), "true") {
		return "", ""
	}
	if name = "AWS_ENDPOINT_URL_" + service; os.Getenv(name) == "" {
		name = "AWS_ENDPOINT_URL"
	}
	return name, strings.TrimSpace(os.Getenv(name))
}

// roleSource returns the source that the library's IAM provider selects from the environment.
func roleSource() Source {
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return WebIdentity
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "" || os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		return Container
	}
	return InstanceProfile
}
