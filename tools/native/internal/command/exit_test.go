package command

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster"
)

func TestEveryErrorHasItsExitCode(t *testing.T) {
	for _, c := range []struct {
		err  error
		want Exit
	}{
		{nil, 0}, {errors.New("x"), Failed}, {cluster.ErrorOf(kerr.TopicAlreadyExists.Code, nil), Failed}, {UsageErrorf("x"), WrongUsage}, {&cluster.ImpossibleResetError{Reason: "x"}, WrongUsage},
		{&cluster.NotFoundError{Kind: "topic", Name: "t"}, NotFound}, {kerr.UnknownTopicOrPartition, NotFound}, {kerr.GroupIDNotFound, NotFound}, {context.DeadlineExceeded, Unreachable}, {io.EOF, Unreachable}, {Unhealthy, Unhealthy},
	} {
		assert.Equal(t, c.want, ExitOf(c.err), "%v", c.err)
	}
}
