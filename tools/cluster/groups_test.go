package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOnlyCoordinatorNotAvailableIsRetried(t *testing.T) {
	asked := 0
	responses := func(errs ...error) func() (kadm.DescribedGroups, error) {
		asked = 0
		return func() (kadm.DescribedGroups, error) {
			err := errs[min(asked, len(errs)-1)]
			asked++
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err := awaitCoordinator(ctx, time.Hour, 0, responses(kerr.CoordinatorNotAvailable, kerr.CoordinatorNotAvailable, nil))
	assert.NoError(t, err)
	assert.Equal(t, 3, asked)
	unlisted := errors.New("broker replied that group g has broker coordinator 4, but did not reply with that broker in the broker list")
	_, err = awaitCoordinator(ctx, time.Hour, 0, responses(unlisted, nil))
	assert.NoError(t, err)
	_, err = awaitCoordinator(ctx, time.Hour, 0, responses(kerr.GroupAuthorizationFailed, nil))
	assert.Equal(t, kerr.GroupAuthorizationFailed, err)
	_, err = awaitCoordinator(ctx, 0, 0, responses(kerr.CoordinatorNotAvailable, nil))
	assert.Equal(t, kerr.CoordinatorNotAvailable, err)
	assert.Equal(t, 1, asked)
	cancel()
	_, err = awaitCoordinator(ctx, time.Hour, time.Hour, responses(kerr.CoordinatorNotAvailable))
	assert.Equal(t, kerr.CoordinatorNotAvailable, err)
}
