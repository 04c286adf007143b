package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/extension"
)

// apiVersionsRequest has version 3. A broker that does not know it responds with version 0.
func apiVersionsRequest() *kmsg.ApiVersionsRequest {
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = 3
	req.ClientSoftwareName, req.ClientSoftwareVersion = extension.PeerSoftwareName, extension.PeerSoftwareVersion
	return req
}

// verifyID fails if the other end of a new connection says that it is another broker.
func (x *handshake) verifyID() error {
	resp, err := x.roundTrip(apiVersionsRequest())
	if err != nil {
		return err
	}
	if id, known := extension.Identity(resp.(*kmsg.ApiVersionsResponse)); known && id != x.cfg.ID {
		return fmt.Errorf("the address %s leads to broker %d; check DNS and advertised.listeners", x.cfg.Addr, id)
	}
	return nil
}

// Time returns the time by another broker's clock. Kafka and older releases respond without one.
func (p *Pool) Time(ctx context.Context, id int32) (ms int64, known bool, err error) {
	req := apiVersionsRequest()
	resp, err := p.Request(ctx, id, req, req.Version)
	if err != nil {
		return 0, false, err
	}
	ms, known = extension.TimeOf(resp.(*kmsg.ApiVersionsResponse))
	return ms, known, nil
}

// APIs sends ApiVersions and returns the versions that the other broker supports.
func (l *Line) APIs(ctx context.Context) (apis.MaxVersions, error) {
	resp, err := l.Do(ctx, kmsg.NewPtrApiVersionsRequest()) // version 0, which every release serves
	if err != nil {
		return nil, err
	}
	versions := resp.(*kmsg.ApiVersionsResponse)
	return apis.ServedBy(versions), kerr.ErrorForCode(versions.ErrorCode)
}

// IsClose reports whether a request failed because the other broker closed the connection on it.
func IsClose(err error) bool {
	return !errors.Is(err, ErrNotSent) && (errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET))
}

// explainClose is called when the other broker closes a new connection on its first request, which
// is how Kafka rejects a request version. It returns an error that names the unsupported version if
// that is the cause, and otherwise err.
func (l *Line) explainClose(ctx context.Context, req kmsg.Request, err error) error {
	switch kmsg.Key(req.Key()) {
	case kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch:
	default:
		return err
	}
	probe := NewLine(l.cfg) // use a separate Line, so that l's backoff is not reset
	defer probe.Close()
	defer context.AfterFunc(l.ctx, func() { _ = probe.Close() })()
	served, failed := probe.APIs(ctx)
	if highest, serves := served[kmsg.Key(req.Key())]; failed != nil || !serves || highest >= req.GetVersion() {
		return err
	}
	return fmt.Errorf("this broker's %s is too high: %w", apis.IBPKey, served.TooOld(l.cfg.ID))
}
