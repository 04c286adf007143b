package extension

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/mirrorstate"
)

// ErrNoMirrors means that a broker does not know mirrors.
var ErrNoMirrors = errors.New("the broker does not know mirrors: it is Apache Kafka, or lacks this feature")

// RunMirrorCommand sends a command with a new id to the active controller's broker, and repeats it until
// it has a result. No request takes much longer than 3 s.
func RunMirrorCommand(ctx context.Context, controller kmsg.Requestor, c mirrorstate.Command) (*mirrorstate.Result, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	for c.ID = rand.Text(); ; {
		r, _, err := MirrorCommandSubject.Call(ctx, controller, ScrubberCommand{Mirror: &c})
		if err == nil && r == nil {
			err = ErrNoMirrors
		}
		if err != nil || !r.Pending {
			return r, err
		}
	}
}
