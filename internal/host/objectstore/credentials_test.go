package objectstore

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Each step adds a source that takes precedence over the previous ones. All services are one mock.
func TestCredentialsAreTakenInTheOrderOfAmazonsSDK(t *testing.T) {
	expiry := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPost:
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
				<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>web</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
				<Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, expiry)
		case r.Method == http.MethodPut || strings.HasSuffix(r.URL.Path, "/"):
			_, _ = io.WriteString(w, "instance")
		default:
			fmt.Fprintf(w, `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": "s", "Expiration": %q}`,
				filepath.Base(r.URL.Path), expiry)
		}
	}))
	defer mock.Close()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	file := filepath.Join(t.TempDir(), "credentials")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	t.Setenv("AWS_CONFIG_FILE", file+".absent")
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", mock.URL)
	t.Setenv("AWS_ENDPOINT_URL_STS", mock.URL)
	found := func(source Source) string {
		value, err := (&provider{Credentials: Credentials{Source: source}}).Retrieve()
		if err != nil {
			return err.Error()
		}
		return value.AccessKeyID
	}

	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	assert.Regexp(t, "^no AWS credentials .environment: not set; .*AWS_EC2_METADATA_DISABLED", found(""))
	t.Setenv("AWS_EC2_METADATA_DISABLED", "")
	assert.Equal(t, "instance", found(""))
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", mock.URL+"/container")
	assert.Equal(t, "container", found(""))
	require.NoError(t, os.WriteFile(file, []byte("[default]\naws_access_key_id=profile\naws_secret_access_key=s\n"), 0o600))
	assert.Equal(t, "profile", found(""))
	t.Setenv("AWS_PROFILE", "absent")
	assert.Contains(t, found(""), "no AWS credentials")
	t.Setenv("AWS_PROFILE", "")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", file)
	assert.Equal(t, "web", found(""))
	t.Setenv("AWS_ACCESS_KEY_ID", "environment")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
	assert.Equal(t, "environment", found(""))
	assert.Equal(t, "profile", found(Profile))
	assert.Empty(t, found(Anonymous))
}

func TestRotatedKeysReplaceTheOldOnesOnceTheyCanBeRead(t *testing.T) {
	var keys Keys
	var failure error
	p := &provider{Credentials: Credentials{Keys: func() (Keys, error) { return keys, failure }}}
	for _, step := range []struct {
		id, want string
		err      error
	}{{"old", "old", nil}, {"", "old", errors.New("the file is empty")}, {"new", "new", nil}} {
		keys, failure = Keys{ID: step.id, Secret: "s"}, step.err
		value, err := p.Retrieve()
		require.NoError(t, err)
		assert.Equal(t, step.want, value.AccessKeyID)
	}
}

func TestTheRoleOfAProfileIsAssumed(t *testing.T) {
	// The new key names the role and what the request was authorized with.
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, signer, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		signer, _, _ = strings.Cut(signer, "/")
		fmt.Fprintf(w, `<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult><Credentials>
			<AccessKeyId>%s:%s</AccessKeyId><SecretAccessKey>s</SecretAccessKey></Credentials></%[1]sResult></%[1]sResponse>`,
			r.FormValue("Action"), r.FormValue("RoleArn"), signer+r.FormValue("WebIdentityToken"))
	}))
	defer mock.Close()
	dir := t.TempDir()
	for name, value := range map[string]string{"AWS_ENDPOINT_URL_STS": mock.URL, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "", "AWS_PROFILE": "",
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": dir + "/config", "AWS_SHARED_CREDENTIALS_FILE": dir + "/credentials",
		"AWS_ACCESS_KEY_ID": "environment", "AWS_SECRET_ACCESS_KEY": "s"} {
		t.Setenv(name, value)
	}
	require.NoError(t, os.WriteFile(dir+"/token", []byte("token\n"), 0o600))
	require.NoError(t, os.WriteFile(dir+"/credentials", []byte("[base]\naws_access_key_id=base\naws_secret_access_key=s\n"), 0o600))
	for lines, want := range map[string]string{
		"source_profile = base": "^a:base$",
		"source_profile = b\n[profile b]\nrole_arn = b\nsource_profile = base":     "^a:b:base$",
		"source_profile = default\naws_access_key_id=own\naws_secret_access_key=s": "^a:own$",
		"Credential_Source = Environment":                                          "^a:environment$",
		"web_identity_token_file = " + dir + "/token":                              "^a:token$",
		"source_profile = default":                                                 "cannot assume the role a of profile default: its source has no credentials",
		"":                                                                         "set source_profile",
	} {
		require.NoError(t, os.WriteFile(dir+"/config", []byte("[default]\nrole_arn = a\n"+lines), 0o600))
		value, err := (&provider{Credentials: Credentials{Source: Profile}}).Retrieve()
		if err != nil {
			value.AccessKeyID = err.Error()
		}
		assert.Regexp(t, want, value.AccessKeyID, lines)
	}
}
