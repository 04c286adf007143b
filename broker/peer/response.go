package peer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

// readHead reads a response's size and correlation id. size is that of the remaining body.
func (cfg *Config) readHead(in *bufio.Reader) (size, correlation int32, err error) {
	var head [8]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return 0, 0, err
	}
	size = int32(binary.BigEndian.Uint32(head[:])) - 4
	if size < 0 || size > cfg.MaxResponseBytes {
		return 0, 0, fmt.Errorf("response of %d bytes is outside the limit of %d", size, cfg.MaxResponseBytes)
	}
	return size, int32(binary.BigEndian.Uint32(head[4:])), nil
}

// readBody reads the response to req into body. The response's byte fields alias body.
func readBody(in *bufio.Reader, req kmsg.Request, body []byte) (kmsg.Response, error) {
	if _, err := io.ReadFull(in, body); err != nil {
		return nil, err
	}
	resp, err := decode(req, body)
	if err != nil {
		return nil, fmt.Errorf("%s response, version %d: %w", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	return resp, nil
}

// decode reads the response to req from what follows the correlation id. Byte fields alias body.
func decode(req kmsg.Request, body []byte) (kmsg.Response, error) {
	resp := req.ResponseKind()
	if req.Key() == wire.KeyApiVersions {
		if len(body) >= 2 && int16(binary.BigEndian.Uint16(body)) == kerr.UnsupportedVersion.Code {
			// An UNSUPPORTED_VERSION response to ApiVersions is always encoded in version 0
			// (KIP-511).
			resp.SetVersion(0)
		}
	} else if resp.IsFlexible() {
		var err error
		if body, err = wire.SkipTags(body); err != nil {
			return nil, err
		}
	}
	return resp, resp.ReadFrom(body)
}

// readError translates a read error for callers.
func (cfg *Config) readError(err error) error {
	switch {
	case errors.Is(err, io.EOF):
		return fmt.Errorf("the remote broker closed the connection: %w", io.ErrUnexpectedEOF)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("%w: no response within %s", kerr.RequestTimedOut, cfg.Timeout)
	}
	return err
}

func unexpectedCorrelation(correlation int32) error {
	return fmt.Errorf("response with unexpected correlation id %d", correlation)
}
