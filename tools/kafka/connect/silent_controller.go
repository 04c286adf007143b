package connect

import (
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// refreshOnTimeout makes a client read the metadata again when a broker has not responded. kgo forgets
// the controller only after a failed dial or NOT_CONTROLLER. It would send every retry to a frozen
// broker, although another one has become the controller.
type refreshOnTimeout struct{ client atomic.Pointer[kgo.Client] }

// OnBrokerRead implements kgo.HookBrokerRead.
func (r *refreshOnTimeout) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	if client := r.client.Load(); client != nil && errors.Is(err, os.ErrDeadlineExceeded) {
		client.ForceMetadataRefresh()
	}
}
