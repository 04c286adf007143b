package mirror

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// RequestError describes a failed request to a source. It names the right on the cluster that the
// request needs only if the source has denied it.
func RequestError(failure, needs string, err error) error {
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return fmt.Errorf("%s, which needs %s: %w", failure, needs, err)
	}
	return fmt.Errorf("%s: %w", failure, err)
}
