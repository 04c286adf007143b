package webconsole

import (
	"crypto/tls"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/tools/input/clusterfile"
)

const certificateReloadInterval = time.Minute

// ServerTLS returns the TLS config for two PEM files. They are read again at most once a minute, so
// that a renewed certificate needs no restart.
func ServerTLS(certFile, keyFile string, log *logrus.Entry) (*tls.Config, error) {
	r := &reloader{certFile: certFile, keyFile: keyFile, log: log, read: time.Now()}
	var err error
	r.current, err = clusterfile.ReadKeyPair(certFile, keyFile)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return r.certificate(time.Now()), nil },
	}, nil
}

type reloader struct {
	certFile, keyFile string
	log               *logrus.Entry

	mu      sync.Mutex
	current *tls.Certificate
	read    time.Time
}

func (r *reloader) certificate(now time.Time) *tls.Certificate {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.read) >= certificateReloadInterval {
		r.read = now
		if next, err := clusterfile.ReadKeyPair(r.certFile, r.keyFile); err != nil {
			r.log.Warnf("The console keeps its previous TLS certificate: %v", err)
		} else {
			r.current = next
		}
	}
	return r.current
}
