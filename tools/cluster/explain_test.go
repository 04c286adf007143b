package cluster

import (
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster/requestfailure"
)

func TestAClosedConnectionKeepsOnlyAHintAtTheSecurityProtocol(t *testing.T) {
	assert.Equal(t, "the connection was closed", Explain(fmt.Errorf("describing topic TLS-events: %w", io.EOF)))
	guessed := fmt.Errorf("%w: %w", &kgo.ErrFirstReadEOF{}, io.EOF)
	assert.Equal(t, guessed.Error(), Explain(guessed))
	assert.Equal(t, "the connection was closed", Explain(requestfailure.Explain(guessed, requestfailure.Findings{})), "the check has found no mismatch")
	found := requestfailure.Findings{Listener: requestfailure.Listener{Address: "b:1", Mismatch: requestfailure.NeedsTLS}}
	assert.Contains(t, Explain(requestfailure.Explain(io.EOF, found)), "The listener at b:1 uses TLS")
}

func TestASkippedCheckHasTheCauseOfItsError(t *testing.T) {
	for err, want := range map[error]SkipCause{
		fmt.Errorf("%w: %w", errNotProbed, ErrorOf(kerr.ClusterAuthorizationFailed.Code, new("no"))): NotAuthorized,
		kerr.TransactionalIDAuthorizationFailed:                                                      NotAuthorized,
		ErrGroupsMissing:                                                                             OffsetsOffline,
		fmt.Errorf("topic authorizations: %w", io.EOF):                                               OtherCause,
	} {
		var s Snapshot
		s.recordFetchFailure(OtherCheck, "a check", err)
		assert.Equal(t, want, s.Unread[0].Cause, "%v", err)
	}
}
