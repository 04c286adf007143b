package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Identity selects the AWS credentials for another service than S3. The zero value tries each Source.
type Identity struct {
	Profile string // takes precedence
	Keys    Keys
	// RoleARN is assumed with Keys, or else with the credentials of the first Source.
	RoleARN, SessionName, ExternalID, Region string
}

// Provider returns a function that gives the current keys. Any goroutine may call it.
func (id Identity) Provider() func() (Keys, error) {
	cached := credentials.New(&provider{identity: &id})
	return func() (Keys, error) {
		v, err := cached.GetWithContext(nil)
		return Keys{v.AccessKeyID, v.SecretAccessKey, v.SessionToken}, err
	}
}

// find tries the profile before the role, as AWS's Java library for MSK does. With both, the role is
// not assumed with the profile's keys: it serves only where the profile has no credentials.
func (id *Identity) find() (credentials.Value, error) {
	p, cc := &provider{region: id.Region}, &credentials.CredContext{Client: &http.Client{Timeout: 10 * time.Second}}
	if id.Profile == "" {
		return id.findWithoutProfile(p, cc)
	}
	value, err := p.fromProfile(cc, id.Profile, nil)
	if err == nil && value.AccessKeyID != "" {
		return value, nil
	}
	profileErr := fmt.Errorf("no AWS credentials in profile %s: %w", id.Profile, cmp.Or(err, errNotSet))
	// A profile whose own role fails, perhaps only for a moment, must not log in as someone else.
	if id.RoleARN == "" || errors.Is(err, errRole) {
		return credentials.Value{}, profileErr
	}
	value, err = id.findWithoutProfile(p, cc)
	if err != nil {
		return credentials.Value{}, fmt.Errorf("%w; %w", profileErr, err)
	}
	return value, nil
}

func (id *Identity) findWithoutProfile(p *provider, cc *credentials.CredContext) (value credentials.Value, err error) {
	value = credentials.Value{AccessKeyID: id.Keys.ID, SecretAccessKey: id.Keys.Secret, SessionToken: id.Keys.SessionToken}
	if id.Keys.ID == "" {
		value, err = p.find()
	}
	if err != nil || id.RoleARN == "" {
		return value, err
	}
	value, err = p.assumeRole(cc, value, id.RoleARN, id.SessionName, id.ExternalID)
	if err != nil {
		err = fmt.Errorf("%w %s: %w", errRole, id.RoleARN, err)
	}
	return value, err
}
