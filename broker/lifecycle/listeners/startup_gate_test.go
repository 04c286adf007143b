package listeners

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/wire"
)

type outcomes chan error

func (o outcomes) Answered(_ *wire.Request, _ wire.Response, failure error) { o <- failure }

type respondingHandler struct{}

func (respondingHandler) Connected(*wire.Conn)     {}
func (respondingHandler) Disconnected(*wire.Conn)  {}
func (respondingHandler) Handle(req *wire.Request) { req.NoReply() }

func TestRequestsWaitForTheFirstRegistration(t *testing.T) {
	for _, row := range []struct {
		name string
		end  func(*StartupGate)
		want error
	}{{"registered", func(d *StartupGate) { d.Open(); d.Open() }, nil}, {"stopped", func(d *StartupGate) { d.Close(); d.Close() }, errNotRegistered}} {
		t.Run(row.name, func(t *testing.T) {
			d := NewStartupGate()
			d.Handler = respondingHandler{}
			seen := make(outcomes, 1)
			requested := make(chan struct{})
			go func() {
				close(requested)
				d.Handle(wire.NewRequest(&wire.Conn{}, nil, time.Now(), seen))
			}()
			<-requested
			require.Empty(t, seen)
			row.end(d)
			require.Equal(t, row.want, <-seen)
		})
	}
}
