package clientauth

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// mskFirstMessage signs with static keys. The broker's address is only signed, and never dialed.
func mskFirstMessage(t *testing.T, options string) (string, error) {
	for name, value := range map[string]string{"AWS_ACCESS_KEY_ID": "example-id", "AWS_SECRET_ACCESS_KEY": "example/secret+key",
		"AWS_SESSION_TOKEN": "a+b/c= d~*", "AWS_EC2_METADATA_DISABLED": "true"} {
		t.Setenv(name, value)
	}
	s, err := Read(map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "AWS_MSK_IAM",
		"sasl.jaas.config":                   "software.amazon.msk.auth.iam.IAMLoginModule required " + options + ";",
		"sasl.client.callback.handler.class": "software.amazon.msk.auth.iam.IAMClientCallbackHandler"}, "")
	if err != nil {
		return "", err
	}
	_, message, err := s.SASL.Authenticate(t.Context(), "boot-abc123.c1.kafka-serverless.us-east-2.amazonaws.com:9098")
	return string(message), err
}

// The expected message is that of aws-msk-iam-auth 2.3.2 for these keys at this time, except for user-agent.
func TestTheIAMLoginEqualsThatOfAWSsJavaClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2027, 1, 1, 18, 12, 40, 0, time.UTC)))
		message, err := mskFirstMessage(t, "")
		require.NoError(t, err)
		assert.JSONEq(t, `{"x-amz-date":"20270101T181240Z","x-amz-signedheaders":"host",
			"x-amz-signature":"9b7a64d0cce6b62786df5e13c13e2f8e3358f6f1ff2559efd7548bda28a9f254",
			"host":"boot-abc123.c1.kafka-serverless.us-east-2.amazonaws.com","action":"kafka-cluster:Connect","x-amz-expires":"900",
			"x-amz-security-token":"a+b/c= d~*","version":"2020_10_22","x-amz-algorithm":"AWS4-HMAC-SHA256",
			"x-amz-credential":"example-id/20270101/us-east-2/kafka-cluster/aws4_request","user-agent":"barnabas"}`, message)
	})
}

// mockSTS lets any keys but those of a profile assume the role arn:mirror.
func mockSTS(t *testing.T) {
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "arn:mirror", r.FormValue("RoleArn"))
		assert.NotContains(t, r.Header.Get("Authorization"), "of-the-profile")
		fmt.Fprint(w, `<AssumeRoleResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleResult><Credentials>`+
			`<AccessKeyId>of-the-role</AccessKeyId><SecretAccessKey>s</SecretAccessKey></Credentials></AssumeRoleResult></AssumeRoleResponse>`)
	}))
	t.Cleanup(sts.Close)
	t.Setenv("AWS_ENDPOINT_URL_STS", sts.URL)
	t.Setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "")
}

func TestTheIAMLoginPrefersItsProfileToItsRole(t *testing.T) {
	mockSTS(t)
	file := filepath.Join(t.TempDir(), "credentials")
	require.NoError(t, os.WriteFile(file, []byte("[dr]\naws_access_key_id=of-the-profile\naws_secret_access_key=s\n"), 0o600))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	t.Setenv("AWS_CONFIG_FILE", file+".missing")
	const role, keys = ` awsRoleArn="arn:mirror"`, ` awsRoleAccessKeyId="k" awsRoleSecretAccessKey="s"`
	for options, want := range map[string]string{
		`awsProfileName="dr"`:                    "of-the-profile/",
		`awsProfileName="dr"` + role:             "of-the-profile/",
		`awsProfileName="dr"` + role + keys:      "of-the-profile/",
		`awsProfileName="missing"` + role:        "of-the-role/",
		`awsProfileName="missing"` + role + keys: "of-the-role/",
	} {
		message, err := mskFirstMessage(t, options)
		require.NoError(t, err, options)
		assert.Contains(t, message, want, options)
	}
	_, err := mskFirstMessage(t, `awsProfileName="missing"`)
	assert.ErrorContains(t, err, "no AWS credentials in profile missing")
}

func TestTheIAMLoginAssumesItsRole(t *testing.T) {
	mockSTS(t)
	message, err := mskFirstMessage(t, `awsRoleArn="arn:mirror"`)
	require.NoError(t, err)
	assert.Contains(t, message, "of-the-role/")
	_, err = mskFirstMessage(t, `awsRoleARN="arn:mirror"`)
	assert.ErrorContains(t, err, `"awsRoleARN" of IAMLoginModule is not supported`)
}
