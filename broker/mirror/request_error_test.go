package mirror_test

import (
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/mirror"
)

func TestOnlyADenialIsBlamedOnARight(t *testing.T) {
	assert.EqualError(t, mirror.RequestError("cannot read", "Describe", io.EOF), "cannot read: EOF")
	assert.ErrorContains(t, mirror.RequestError("cannot read", "Describe", kerr.ClusterAuthorizationFailed), "cannot read, which needs Describe: ")
}
