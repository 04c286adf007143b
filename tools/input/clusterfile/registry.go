package clusterfile

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"

	"barnabas/config/textfile"
)

// RegistryAccess is a SchemaRegistry with the contents of its files.
type RegistryAccess struct {
	URL            string
	User, Password string
	TLS            *tls.Config
}

// Access reads the files that r names.
func (r SchemaRegistry) Access() (RegistryAccess, error) {
	out := RegistryAccess{URL: r.URL, User: r.User, Password: r.Password}
	if r.PasswordFile != "" {
		text, err := textfile.Secret.Read(r.PasswordFile)
		if err != nil {
			return out, err
		}
		out.Password = strings.TrimRight(string(text), "\n")
		if out.Password == "" {
			return out, fmt.Errorf("%s is empty", r.PasswordFile)
		}
	}
	if r.CAFile != "" || r.CertFile != "" {
		out.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if r.CAFile != "" {
		text, err := textfile.Secret.Read(r.CAFile)
		if err != nil {
			return out, err
		}
		out.TLS.RootCAs = x509.NewCertPool()
		if !out.TLS.RootCAs.AppendCertsFromPEM(text) {
			return out, fmt.Errorf("%s contains no PEM certificate", r.CAFile)
		}
	}
	if r.CertFile != "" {
		pair, err := ReadKeyPair(r.CertFile, r.KeyFile)
		if err != nil {
			return out, err
		}
		out.TLS.Certificates = []tls.Certificate{*pair}
	}
	return out, nil
}

// ReadKeyPair reads a PEM certificate and its key.
func ReadKeyPair(certFile, keyFile string) (*tls.Certificate, error) {
	cert, err := textfile.Secret.Read(certFile)
	if err != nil {
		return nil, err
	}
	key, err := textfile.Secret.Read(keyFile)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s are not a PEM certificate and its unencrypted key: %w", certFile, keyFile, err)
	}
	return &pair, nil
}
