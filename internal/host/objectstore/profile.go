package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

// errRole marks the failures of a profile with role_arn, after which no other source is tried.
var errRole = errors.New("cannot assume the role")

// credentialSources are the values of a profile's credential_source.
var credentialSources = map[string]Source{"Environment": Environment, "Ec2InstanceMetadata": InstanceProfile, "EcsContainer": Container}

// fromProfile returns the credentials of a profile. It assumes the profile's role_arn, which the
// library ignores. via has the profiles whose source_profile led to this one.
func (p *provider) fromProfile(cc *credentials.CredContext, name string, via []string) (value credentials.Value, err error) {
	keys := readProfile(name)
	arn, parent, source, token := keys["role_arn"], keys["source_profile"], keys["credential_source"], keys["web_identity_token_file"]
	// A profile may be its own source, and then has keys.
	if arn == "" || slices.Contains(via, name) || parent+source+token == "" && keys["aws_access_key_id"] != "" {
		return (&credentials.FileAWSCredentials{Profile: name}).RetrieveWithCredContext(cc)
	}
	switch {
	case token != "":
		value, err = (&credentials.STSWebIdentity{STSEndpoint: p.stsEndpoint(), RoleARN: arn,
			GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) {
				text, err := os.ReadFile(token)
				return &credentials.WebIdentityToken{Token: strings.TrimSpace(string(text))}, err
			}}).RetrieveWithCredContext(cc)
	case parent != "":
		value, err = p.fromProfile(cc, parent, append(via, name))
	case credentialSources[source] != "":
		value, err = p.from(credentialSources[source])
	default:
		err = errors.New("set source_profile, web_identity_token_file, or credential_source to Environment, Ec2InstanceMetadata or EcsContainer")
	}
	if err == nil && value.AccessKeyID == "" {
		err = errors.New("its source has no credentials")
	}
	if err == nil && token == "" {
		value, err = p.assumeRole(cc, value, arn, keys["role_session_name"], keys["external_id"])
	}
	if err != nil {
		return credentials.Value{}, fmt.Errorf("%w %s of profile %s: %w", errRole, arn, name, err)
	}
	return value, nil
}

func (p *provider) assumeRole(cc *credentials.CredContext, as credentials.Value, arn, session, externalID string) (credentials.Value, error) {
	return (&credentials.STSAssumeRole{STSEndpoint: p.stsEndpoint(), Options: credentials.STSAssumeRoleOptions{
		AccessKey: as.AccessKeyID, SecretKey: as.SecretAccessKey, SessionToken: as.SessionToken, Location: cmp.Or(p.region, "us-east-1"),
		RoleARN: arn, RoleSessionName: cmp.Or(session, "barnabas"), ExternalID: externalID,
	}}).RetrieveWithCredContext(cc)
}

func (p *provider) stsEndpoint() string {
	_, endpoint := EndpointVariable("STS")
	switch {
	case endpoint != "":
		return endpoint
	case p.region == "":
		return credentials.DefaultSTSRoleEndpoint
	case strings.HasPrefix(p.region, "cn-"):
		return "https://sts." + p.region + ".amazonaws.com.cn"
	}
	return "https://sts." + p.region + ".amazonaws.com"
}

// readProfile returns a profile's keys from the config file and, with precedence, the credentials
// file. The library reports a file that cannot be read.
func readProfile(name string) map[string]string {
	home, _ := os.UserHomeDir()
	keys := map[string]string{}
	add := func(variable, file, section string) {
		path := cmp.Or(os.Getenv(variable), filepath.Join(home, ".aws", file))
		if f, err := ini.LoadSources(ini.LoadOptions{InsensitiveKeys: true}, path); err == nil {
			maps.Copy(keys, f.Section(section).KeysHash())
		}
	}
	if name == "default" {
		add("AWS_CONFIG_FILE", "config", name)
	}
	add("AWS_CONFIG_FILE", "config", "profile "+name)
	add("AWS_SHARED_CREDENTIALS_FILE", "credentials", name)
	return keys
}
