package auth

import (
	"context"

	"github.com/twmb/franz-go/pkg/sasl"
	franz "github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"barnabas/internal/security/oauth"
)

// Client returns the client side of PLAIN or SCRAM, or nil for another mechanism. If byToken is
// set, user is the id of a delegation token and password is the token's HMAC in base64. Only SCRAM
// supports delegation tokens (KIP-48).
func Client(mechanism, user, password string, byToken bool) sasl.Mechanism {
	switch mechanism {
	case "PLAIN":
		return plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password, IsToken: byToken}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password, IsToken: byToken}.AsSha512Mechanism()
	}
	return nil
}

// BearerClient is the client's side of OAUTHBEARER, with the login's current token.
func BearerClient(login *oauth.Login) sasl.Mechanism {
	return franz.Oauth(func(ctx context.Context) (franz.Auth, error) {
		token, err := login.Token(ctx)
		return franz.Auth{Token: token.Value, Extensions: login.Extensions}, err
	})
}
