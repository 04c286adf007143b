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
