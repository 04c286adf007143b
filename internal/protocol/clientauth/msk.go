package clientauth

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"

	"barnabas/config"
	"barnabas/internal/host/objectstore"
)

// The names that AWS's Java library, aws-msk-iam-auth, has in client properties.
const (
	mskIAM     = "AWS_MSK_IAM"
	mskPackage = "software.amazon.msk.auth.iam."
	mskModule  = mskPackage + "IAMLoginModule"
	mskHandler = mskPackage + "IAMClientCallbackHandler"
)

// mskLogin signs each login with this process's AWS credentials, or those that the login module selects.
func mskLogin(modules []config.LoginModule) (sasl.Mechanism, error) {
	i := slices.IndexFunc(modules, func(m config.LoginModule) bool { return m.Class == mskModule })
	if i < 0 {
		return nil, &InvalidError{Reason: fmt.Sprintf("%s needs sasl.jaas.config=%s required;", mskIAM, mskModule)}
	}
	var id objectstore.Identity
	ignored := new(string)
	options := map[string]*string{
		"awsProfileName": &id.Profile, "awsRoleArn": &id.RoleARN, "awsRoleSessionName": &id.SessionName, "awsRoleExternalId": &id.ExternalID,
		"awsStsRegion": &id.Region, "awsRoleAccessKeyId": &id.Keys.ID, "awsRoleSecretAccessKey": &id.Keys.Secret, "awsRoleSessionToken": &id.Keys.SessionToken,
		"awsDebugCreds": ignored, "awsMaxRetries": ignored, "awsMaxBackOffTimeMs": ignored, "awsAddDefaultProviders": ignored,
	}
	for _, name := range slices.Sorted(maps.Keys(modules[i].Options)) {
		if options[name] == nil { // a misspelled one would log in as someone else
			return nil, &InvalidError{Reason: fmt.Sprintf("the option %.80q of IAMLoginModule is not supported", name)}
		}
		*options[name] = modules[i].Options[name]
	}
	if id.Keys != (objectstore.Keys{}) && (id.Keys.ID == "" || id.Keys.Secret == "" || id.RoleARN == "") {
		return nil, &InvalidError{Reason: "awsRoleAccessKeyId and awsRoleSecretAccessKey need each other, and awsRoleArn"}
	}
	current := id.Provider()
	return aws.ManagedStreamingIAM(func(context.Context) (aws.Auth, error) {
		keys, err := current()
		return aws.Auth{AccessKey: keys.ID, SecretKey: keys.Secret, SessionToken: keys.SessionToken, UserAgent: "barnabas"}, err
	}), nil
}
