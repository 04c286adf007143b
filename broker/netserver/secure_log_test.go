package netserver

import (
	"strings"
	"testing"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"
)

func TestAFailedHandshakeIsLoggedWithItsCause(t *testing.T) {
	logger, hook := logtest.NewNullLogger()
	cfg := tlsConfig(t, "required")
	cfg.Log = logrus.NewEntry(logger)
	s := start(t, cfg, handler{})
	_, _ = dialTLS(t, s, withoutCertificate)
	eventually(t, "the failure is logged", func() bool {
		e := hook.LastEntry()
		return e != nil && strings.HasPrefix(e.Message, "Failed authentication with /127.0.0.1 (SSL handshake failed: ") && strings.Contains(e.Message, "didn't provide a certificate")
	})
}
