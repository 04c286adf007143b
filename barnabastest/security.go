package barnabastest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
)

// WithTLS makes clients connect with TLS. The brokers get a new self-signed certificate for
// 127.0.0.1 and localhost; see [Cluster.TLSConfig] and [Cluster.CAFile].
func WithTLS() Option { return Option{(*settings).issueCertificate} }

func (s *settings) issueCertificate() error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		Subject:  pkix.Name{CommonName: "barnabastest"},
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{{127, 0, 0, 1}},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
		IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	s.Security.Certificate = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))
	s.Security.Key = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	s.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	s.tls.RootCAs.AppendCertsFromPEM([]byte(s.Security.Certificate))
	return nil
}

// WithUser adds a user, and makes clients authenticate with SASL. The mechanisms are PLAIN,
// SCRAM-SHA-256 and SCRAM-SHA-512.
func WithUser(name, password string) Option {
	return Option{func(s *settings) error {
		s.Security.Users[name] = password
		return nil
	}}
}

// WithACL allows a user of [WithUser], or "*" for all, some operations on a resource. It turns on
// the authorizer, which denies everything that no ACL allows.
//
// A resource is "topic:NAME", "group:NAME", "transactional-id:NAME" or "cluster". A name that ends
// in * is a prefix. The operations are those of kafka-acls, such as "Read", "Write" and "All".
func WithACL(user, resource string, operations ...string) Option {
	return Option{func(s *settings) error {
		pattern, err := parseResource(resource)
		if err != nil {
			return err
		}
		if len(operations) == 0 {
			return fmt.Errorf("the ACL for %q needs an operation, such as Read, Write or All", resource)
		}
		for _, name := range operations {
			op, err := kmsg.ParseACLOperation(name)
			if err != nil || !acl.Grantable(pattern.Resource, op) {
				return fmt.Errorf("%q is not an operation on %q; use All or one of %v", name, resource, acl.Operations(pattern.Resource))
			}
			entry := acl.Entry{Principal: "User:" + user, Host: acl.Wildcard, Operation: op, Permission: kmsg.ACLPermissionTypeAllow}
			s.Security.ACLs = append(s.Security.ACLs, acl.Binding{Pattern: pattern, Entry: entry})
		}
		return nil
	}}
}

var namedResources = map[string]kmsg.ACLResourceType{
	"topic": kmsg.ACLResourceTypeTopic, "group": kmsg.ACLResourceTypeGroup, "transactional-id": kmsg.ACLResourceTypeTransactionalId,
}

func parseResource(text string) (acl.Pattern, error) {
	kind, name, _ := strings.Cut(text, ":")
	p := acl.Pattern{Resource: namedResources[kind], Name: name, Type: kmsg.ACLResourcePatternTypeLiteral}
	switch prefix, isPrefix := strings.CutSuffix(name, "*"); {
	case text == "cluster":
		p.Resource, p.Name = kmsg.ACLResourceTypeCluster, "kafka-cluster"
	case p.Resource == kmsg.ACLResourceTypeUnknown || name == "":
		return p, fmt.Errorf("resource %q is none of topic:NAME, group:NAME, transactional-id:NAME and cluster", text)
	case isPrefix && prefix != "":
		p.Name, p.Type = prefix, kmsg.ACLResourcePatternTypePrefixed
	}
	return p, nil
}

func (s *settings) checkACLs() error {
	for _, b := range s.Security.ACLs {
		user := strings.TrimPrefix(b.Principal, "User:")
		if _, known := s.Security.Users[user]; !known && user != acl.Wildcard {
			return fmt.Errorf("WithACL names the user %q, but no WithUser does", user)
		}
	}
	return nil
}
